// Draws a lost row beside that of the primary.

/** @param {ComparedRow} row @param {Case} one */
function drawComparison(row, one) {
    const parents = (row === one.rows[0] ? one.lostRows : one.own.flatMap(transaction => transaction.rows))
        .filter(lost => shortName(lost.table) === shortName(row.table))
        .flatMap(lost => lost.parents);
    const drawLine = cell => element(
        cell.isIncidental ? "tr.incidental" : cell.differs ? "tr.differs" : "tr",
        element("th", cell.column),
        row.hasBefore && element("td", drawValue(cell.before ?? null)),
        element("td.lost-value",
            row.hasLost ? drawSide(cell, cell.lost, cell.now) : element("i", "deleted"),
            drawParentOf(parents, cell.column, row.hasLost ? cell.lost : cell.before)),
        element("td.present-value",
            row.hasNow ? drawSide(cell, cell.now, cell.lost) : element("i", "no such row"),
            drawDelay(cell)));
    const rank = cell => cell.differs && !cell.isIncidental
        ? 0
        : rankColumn(cell.column, cell.lost ?? cell.before, parents);
    const lines = drawRanked(row.cells, rank, drawLine);
    const verdict = describeComparison(row);
    return element("div",
        element("h3", `${shortName(row.table)} `, verdict && element("span.badge.repeated", verdict)),
        table(["Column", ...(row.hasBefore ? ["Before"] : []), "Lost", "In the database now"], lines));
}

/**
 * The time between two equal orders is the best sign of whether the second one repeats the first.
 * @param {Cell} cell
 */
function drawDelay({ lost, now }) {
    if (!timestamp.test(lost) || !timestamp.test(now)) return null;
    const parse = time => Date.parse(time.replace(" ", "T").replace(/[+-]\d\d$/, "$&:00"));
    const seconds = (parse(now) - parse(lost)) / 1000;
    if (!seconds) return null;
    return [" ", element("span.badge.info", `${duration(Math.abs(seconds))} ${seconds > 0 ? "later" : "earlier"}`)];
}

/** @param {ComparedRow} row */
function describeComparison(row) {
    const differing = row.cells.filter(cell => cell.differs);
    const important = differing.filter(cell => !cell.isIncidental);
    if (important.length > 0) return `differs in ${important.map(cell => cell.column).join(", ")}`;
    if (row.hasBefore || !row.hasLost || !row.hasNow) return null;
    return differing.length > 0 ? `equal except for ${differing.map(cell => cell.column).join(", ")}` : "equal";
}

/**
 * Emphasizes the words between the start and the end that both values share.
 * @param {Cell} cell
 * @param {string} [value]
 * @param {string} [other]
 */
function drawSide(cell, value, other) {
    if (!value || !cell.differs || cell.isIncidental) return drawValue(value ?? null);
    const [words, others] = [value, other ?? ""].map(text => text.match(/[\p{L}\p{N}]+|./gsu) ?? []);
    const start = sharedLength(words, others);
    const end = words.length - sharedLength(words.slice(start).reverse(), others.slice(start).reverse());
    const part = (from, to) => marked(words.slice(from, to).join(""));
    return [...part(0, start), element("strong", part(start, end)), ...part(end, words.length)];
}

/** @param {string[]} words @param {string[]} others */
function sharedLength(words, others) {
    const index = words.findIndex((word, place) => word !== others[place]);
    return index < 0 ? words.length : index;
}
