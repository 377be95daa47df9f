// Lists the questions about the schema together, because one answer there can settle many cases.

/** @param {(item: Item) => void} open @param {() => void} done */
function drawSchema(open, done) {
    const questions = cases.filter(one => one.column);
    if (questions.length === 0) return [];
    const drawLine = one => element("tr",
        element("th", button("link", () => open(one), shortName(one.column.column))),
        element("td", one.column.guess.replace("public.", "")),
        element("td", one.column.evidence, one.column.suggestion ? ` (suggested: ${one.column.suggestion})` : ""),
        element("td", count(one.column.holds, "waiting transaction")),
        element("td", drawAnswers(one, questions.indexOf(one), done)));
    return [
        element("h2", "First: what are these columns?"),
        element("p.more", "A developer of the application can tell. The decisions are kept for later losses. ",
            "Leave open what you do not know: a wrong decision can attach rows to the wrong parent."),
        table(["Column", "May be", "Evidence", "Holds back", "Your decision"], paged(questions, drawLine, 12)),
    ];
}

/** @param {Case} one @param {number} index @param {() => void} done */
function drawAnswers(one, index, done) {
    const answers = one.choices.filter(choice => !choice.code.startsWith("skip") || chosen.get(one) === choice);
    const list = element("select", new Option("Left open", ""), answers.map(choice =>
        new Option(visible(choice.label.replaceAll("public.", "")), choice.code, false, chosen.get(one) === choice)));
    list.addEventListener("change", () => {
        choose([one], list.value || null);
        done();
    });
    return Object.assign(list, { id: `answer-${index}`, ariaLabel: `Decision for ${one.column.column}` });
}
