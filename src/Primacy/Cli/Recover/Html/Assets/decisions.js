// Holds the reader's choices.

/** @type {Map<Case, Choice>} */
const chosen = new Map();

/** @type {[Case, Choice | undefined][][]} The former choices of each step, for the undo. */
const steps = [];

/** @type {[Case, Choice][]} The choices that may settle other cases. */
let settling = [];

/** @param {Case[]} group @param {string | null} code Null opens the cases again. */
function choose(group, code) {
    chooseAll(group.map(one => [one, choiceOf(one, code)]));
}

/** Makes choices as one step. @param {[Case, Choice | undefined][]} choices */
function chooseAll(choices) {
    steps.push(choices.map(([one]) => [one, chosen.get(one)]));
    for (const [one, choice] of choices) setChoice(one, choice);
    findSettling();
}

/** @param {Case} one @param {string | null} code */
function choiceOf(one, code) {
    return one.choices.find(choice => choice.code === code);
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
    return settlesAll(one, choices, one.transactions) || settlesAll(one, choices, one.disputed);
}

/** @param {Case} one @param {[Case, Choice][]} choices @param {(string | number)[]} names */
function settlesAll(one, choices, names) {
    const has = name => choices.some(([other, choice]) =>
        other !== one && other.database === one.database && choice.settles.includes(`${name}`));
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
