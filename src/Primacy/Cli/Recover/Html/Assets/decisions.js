// Holds the reader's choices, and saves them as a file for --decisions. The browser stores nothing.

/** @type {Map<Case, Choice>} */
const chosen = new Map();

/** @type {[Case, Choice | undefined][][]} The former choices of each step, for the undo. */
const steps = [];

/** @type {[Case, Choice][]} The choices that may settle other cases. */
let settling = [];

let savedText = decisionText();

/** @param {Case[]} group @param {string | null} code Null opens the cases again. */
function choose(group, code) {
    steps.push(group.map(one => [one, chosen.get(one)]));
    for (const one of group) setChoice(one, one.choices.find(choice => choice.code === code));
    findSettling();
}

/** Takes the last step back, and returns its first case. */
function undoStep() {
    const step = steps.pop();
    for (const [one, choice] of step) setChoice(one, choice);
    findSettling();
    return step[0][0];
}

/** @param {Case} one @param {Choice | undefined} choice */
function setChoice(one, choice) {
    if (choice) chosen.set(one, choice);
    else chosen.delete(one);
}

function findSettling() {
    settling = [...chosen].filter(([, choice]) => choice.settles.length > 0);
}

/**
 * Checks whether choices skip all work of a case, or decide all columns of its conflict.
 * @param {Case} one
 * @param {[Case, Choice][]} choices
 */
function isSettledBy(one, choices) {
    const settled = choices.filter(([other]) => other.database === one.database).map(([, choice]) => choice.settles);
    const has = name => settled.some(names => names.includes(`${name}`));
    return !one.column && (one.transactions.every(has) || (one.disputed.length > 0 && one.disputed.every(has)));
}

/** @param {Case} one */
function isSettled(one) {
    return isSettledBy(one, settling.filter(([other]) => other !== one));
}

/** @param {Case} one */
function isDecided(one) {
    return chosen.has(one) || isSettled(one);
}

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
    // A name with a line break must not begin a decision of its own.
    return lines.map(line => `${line.replace(/[\p{Cc}\p{Zl}\p{Zp}]/gu, " ")}\n`).join("");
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
 * Offers each choice for all cases of the group that have it.
 * @param {Case[]} group
 * @param {() => void} done
 */
function askAboutGroup(group, done) {
    const labels = new Map(group.flatMap(one => one.choices).map(choice => [choice.code, choice.label]));
    const options = [...labels].map(([code, label]) => {
        const offering = group.filter(one => one.choices.some(choice => choice.code === code));
        const decide = () => {
            choose(offering, code);
            byId("dialog").close();
            done();
        };
        const results = new Set(offering.map(one => one.choices.find(choice => choice.code === code).result));
        const skipped = new Set(offering.flatMap(one => one.choices.find(choice => choice.code === code).settles));
        const result = code === "skip-all"
            ? `This skips ${count(skipped.size, "transaction")} in all.`
            : results.size === 1 && [...results];
        return button("option", decide,
            element("b", label),
            element("small", `${count(offering.length, "case")}. `, result));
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
