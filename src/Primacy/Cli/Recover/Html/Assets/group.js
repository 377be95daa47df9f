// Decides several cases at once, after a list of what that changes.

/**
 * Offers each choice for all cases of the group that have it.
 * @param {Case[]} group
 * @param {() => void} done
 */
function askAboutGroup(group, done) {
    const labels = new Map(group.flatMap(one => one.choices).map(choice => [choice.code, choice.label]));
    const options = [...labels].map(([code, label]) => {
        const offering = group.filter(one => choiceOf(one, code));
        const option = button("option", () => confirmGroup(offering, code, done),
            element("b", label),
            element("small", count(offering.length, "case")));
        return Object.assign(option, { id: `group-${code}` });
    });
    const sharedNotes = group[0].notes.filter(note => group.every(one => one.notes.includes(note)));
    showDialog(
        `Decide ${count(group.length, "open case")} at once`,
        element("p", "This covers the open cases that match your search and filters. Your other decisions stay."),
        group.some(one => one.kind === "pair") && element("p.notice",
            "Equal rows can be separate work: a customer may really have bought the same thing twice."),
        sharedNotes.map(note => element("p", note)),
        element("div.options", options));
}

/** @param {Case[]} group @param {string} code @param {() => void} done */
function confirmGroup(group, code, done) {
    const decide = () => {
        choose(group, code);
        byId("dialog").close();
        done();
    };
    const drawChange = one => element("li",
        element("b", titleOf(one)), gistOf(one) && ` \u00b7 ${gistOf(one)}`,
        element("div.more", describeDispute(one), choiceOf(one, code).result),
        search.patterns.length > 0 && element("div.more", "Found in ", marked(describeHit(one))));
    showDialog(
        `${choiceOf(group[0], code).label}: ${count(group.length, "case")}`,
        listFurtherEffects(group, code).map(text => element("p.notice", text)),
        Object.assign(element("ul.changes", paged(group, drawChange)), { tabIndex: 0 }),
        Object.assign(button("confirm", decide, `Decide ${count(group.length, "case")}`), { id: "confirm-group" }),
        " ");
}

/** Returns the disputed values of a conflict, or the number of rows of another case. @param {Case} one */
function describeDispute(one) {
    if (!one.changes) return `${count(countRows(one.own), "lost row")}. `;
    const cells = one.rows[0].cells.filter(cell => cell.differs && !cell.isIncidental);
    const describe = ({ column, lost, now }) => `${column}: lost ${lost ?? "no value"}, now ${now ?? "no value"}. `;
    return cells.map(describe).join("");
}

/**
 * A transaction comes back whole or not at all, so a choice also concerns the rows and cases beside the listed ones.
 * @param {Case[]} group
 * @param {string} code
 */
function listFurtherEffects(group, code) {
    const listed = new Set(group);
    const work = [...new Set(group.flatMap(one => [...one.own, ...listSkipped(one, choiceOf(one, code))]))];
    const others = [...new Set(work.flatMap(one => one.cases))].filter(one => !listed.has(one) && !one.column);
    const all = `${count(work.length, "transaction")} with ${count(countRows(work), "row")}`;
    if (isSkip(code)) {
        const further = `That includes the rows of ${count(others.length, "case")} outside of this list.`;
        return [`This skips ${all}. ${others.length > 0 ? further : ""}`];
    }
    const open = others.filter(one => !isDecided(one)).length;
    return [
        `These cases belong to ${all}. A transaction comes back with all its rows.`,
        open > 0 && `Some of this work goes on waiting for ${count(open, "open case")} outside of this list.`,
    ].filter(Boolean);
}

/** @param {Transaction[]} work */
function countRows(work) {
    return work.reduce((sum, one) => sum + one.rowCount, 0);
}
