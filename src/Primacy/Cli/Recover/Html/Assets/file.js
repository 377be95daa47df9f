// Saves the reader's choices as a file for --decisions, and loads such a file. The browser stores nothing.

let savedText = decisionText();

function hasUnsavedChoices() {
    return decisionText() !== savedText;
}

function decisionText() {
    let lines = [
        `# Decisions for ${report.name}, from the report of ${report.created}: ${chosen.size} of ${cases.length}.`,
        `# To preview and apply them: ${report.command} --decisions FILE`,
    ];
    for (const database of report.databases) {
        const section = [
            ...commented("Skipped when the report was made", database.lines),
            ...cases.filter(one => one.database === database).flatMap(linesOf),
        ];
        if (section.length > 0) lines = lines.concat("", database.heading, section);
    }
    return lines.map(line => `${asLine(line)}\n`).join("");
}

/** A name with a line break must not begin a decision of its own. @param {string} text */
function asLine(text) {
    return text.replace(/[\p{Cc}\p{Zl}\p{Zp}]/gu, " ").trim();
}

/** @param {Case} one */
function linesOf(one) {
    if (!chosen.has(one) && isSettled(one)) return [];
    const { label, lines } = chosen.get(one) ?? { label: "Left open", lines: one.openLines };
    return commented(`${one.table}: ${label}`, lines);
}

/** @param {string} comment @param {string[]} lines */
function commented(comment, lines) {
    return lines.length > 0 ? [`# ${comment}`, ...lines] : [];
}

function saveDecisions() {
    savedText = decisionText();
    const download = `decisions-${report.name.replace(/[^\w.-]+/g, "-")}.txt`;
    const href = URL.createObjectURL(new Blob([savedText], { type: "text/plain" }));
    Object.assign(element("a"), { href, download }).click();
    const open = cases.filter(one => !isDecided(one)).length;
    showDialog(
        "Hand the file to your database administrator",
        element("p", `Your browser saves ${count(chosen.size, "decision")} as `, element("b", download), "."),
        element("p", "The database has not changed yet. Your administrator previews and applies the file with:"),
        element("p.command", element("code", `${report.command} --decisions ${download}`)),
        open > 0 && element("p", `${count(open, "case")} will go on waiting, and can be decided later.`));
}

/**
 * Adds the choices of a saved file to the reader's own. A line names the values that its reader has seen, so it fits a
 * case only if that is still the same.
 * @param {string} text
 */
function loadDecisions(text) {
    const sections = readSections(text);
    const isIn = (database, line) => sections.get(database.heading)?.has(asLine(line));
    const found = cases.flatMap(one => one.choices
        .filter(choice => choice.lines.every(line => isIn(one.database, line)))
        .slice(0, 1)
        .map(choice => [one, choice]));
    const inFile = new Map(found);
    // A skip would take precedence over the reader's choice in another case of the same work.
    const wanted = new Set([...chosen]
        .filter(([one, choice]) => !one.column && !isSkip(choice.code) && !isSkippedElsewhere(one))
        .filter(([one, choice]) => inFile.get(one) !== choice)
        .flatMap(([one]) => one.own));
    const differs = ([one, choice]) => chosen.has(one)
        ? chosen.get(one) !== choice
        : listSkipped(one, choice).some(work => wanted.has(work));
    const differing = found.filter(differs);
    const added = found.filter(pair => !chosen.has(pair[0]) && !differs(pair));
    const wasEmpty = chosen.size === 0;
    if (added.length > 0) chooseAll(added);
    if (wasEmpty) savedText = decisionText();

    const known = [
        ...found.map(([one, choice]) => [one.database, choice.lines]),
        ...cases.map(one => [one.database, one.openLines]),
        ...report.databases.map(database => [database, database.lines]),
    ];
    for (const [database, lines] of known) {
        for (const line of lines) sections.get(database.heading)?.delete(asLine(line));
    }
    const unknown = [...sections.values()].reduce((sum, lines) => sum + lines.size, 0);
    const drawDifference = ([one, choice]) => element("li", `${titleOf(one)}: "${choice.label}" in the file`);
    showDialog(
        `Loaded ${count(added.length, "decision")}`,
        element("p", `The next file that you save contains all ${count(chosen.size, "decision")} of this page.`),
        differing.length > 0 && element("p.notice",
            `The file contradicts your choices in ${count(differing.length, "case")}. Your choices stay.`),
        differing.length > 0 && element("ul.more", paged(differing, drawDifference)),
        unknown > 0 && element("p.notice",
            `Not loaded: ${count(unknown, "line")}. Such a line is from another report, or was written by hand.`));
}

/** Returns the lines of a file without comments, by the headings of their databases. @param {string} text */
function readSections(text) {
    let heading = "";
    const sections = new Map([[heading, new Set()]]);
    for (const line of text.split("\n").map(asLine)) {
        if (line.startsWith("[")) sections.set(heading = line, sections.get(line) ?? new Set());
        else if (line !== "" && !line.startsWith("#")) sections.get(heading).add(line);
    }
    return sections;
}
