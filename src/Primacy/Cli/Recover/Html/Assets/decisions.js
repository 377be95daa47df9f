// Holds the reader's choices.

/** @type {Map<Case, Choice>} */
const chosen = new Map();

/** @type {[Case, Choice | undefined][][]} The former choices of each step, for the undo. */
const steps = [];

/** @typedef {Map<Database, Map<string, Case[]>>} Settling The cases that settle each transaction and column. */

/** @type {Settling} */
let settling = new Map();

/** @param {Case[]} group @param {string | null} code Null opens the cases again. */
function choose(group, code) {
    chooseAll(group.map(one => [one, choiceOf(one, code)]));
}

/** Makes choices as one step. @param {[Case, Choice | undefined][]} choices */
function chooseAll(choices) {
    steps.push(choices.map(([one]) => [one, chosen.get(one)]));
    for (const [one, choice] of choices) setChoice(one, choice);
    settling = indexSettling(chosen);
}

/** @param {Case} one @param {string | null} code */
function choiceOf(one, code) {
    return one.choices.find(choice => choice.code === code);
}

/** @param {string} code */
function isSkip(code) {
    return code.startsWith("skip") || code === "same";
}

/** Returns the transactions that a choice leaves out. @param {Case} one @param {Choice} choice */
function listSkipped(one, choice) {
    const further = new Set(choice.settles);
    return isSkip(choice.code) ? [...one.own, ...one.later.filter(later => further.has(`${later.id}`))] : [];
}

/** Takes the last step back, and returns its first case. */
function undoStep() {
    const step = steps.pop();
    for (const [one, choice] of step) setChoice(one, choice);
    settling = indexSettling(chosen);
    return step[0][0];
}

/** @param {Case} one @param {Choice | undefined} choice */
function setChoice(one, choice) {
    if (choice) chosen.set(one, choice);
    else chosen.delete(one);
}

/** @param {Iterable<[Case, Choice]>} choices @returns {Settling} */
function indexSettling(choices) {
    const index = new Map(report.databases.map(database => [database, new Map()]));
    for (const [one, choice] of choices) {
        const names = index.get(one.database);
        for (const name of choice.settles) {
            if (!names.has(name)) names.set(name, []);
            names.get(name).push(one);
        }
    }
    return index;
}

/**
 * Checks whether the choices in other cases skip all work of a case, or decide all columns of its conflict.
 * @param {Case} one
 * @param {Settling} index
 */
function isSettledBy(one, index) {
    return settlesAll(one, index, one.transactions) || settlesAll(one, index, one.disputed);
}

/** @param {Case} one @param {Settling} index @param {(string | number)[]} names */
function settlesAll(one, index, names) {
    const has = name => index.get(one.database)?.get(`${name}`)?.some(other => other !== one);
    return !one.column && names.length > 0 && names.every(has);
}

/** A skip in another case takes precedence over the choice in this one. @param {Case} one */
function isSkippedElsewhere(one) {
    return settlesAll(one, settling, one.transactions);
}

/** @param {Case} one */
function isSettled(one) {
    return isSettledBy(one, settling);
}

/** @param {Case} one */
function isDecided(one) {
    return chosen.has(one) || isSettled(one);
}
