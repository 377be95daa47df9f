// Finds values in the lost rows, and in the rows that they refer to.

/** @type {Map<Item, string>} */
const searchedTexts = new Map();

/** @type {{ patterns: RegExp[], isExact: boolean }} */
let search = { patterns: [], isExact: true };

/**
 * Prefers the text at the start of a word, so that ann@example.org does not find joann@example.org, nor 17 find 170.
 * @param {string} text
 */
function setSearch(text) {
    const words = text.match(/\S+/g)?.map(word => word.replace(/[\\^$.*+?()[\]{}|]/g, "\\$&")) ?? [];
    const start = /^\s*[a-z\d]/i.test(text) ? "(?<![a-z\\d])" : "";
    const end = /\d\s*$/.test(text) ? "(?!\\d)" : "";
    search = { patterns: words.length > 0 ? [new RegExp(start + words.join("\\s+") + end, "i")] : [], isExact: true };
    if (!transactions.some(isFound) && !cases.some(isFound))
        search = { patterns: words.map(word => new RegExp(word, "i")), isExact: false };
}

/** @param {Item} item */
function isFound(item) {
    return search.patterns.every(pattern => pattern.test(searchedText(item)));
}

/** @param {Item} item @returns {string} */
function searchedText(item) {
    if (!searchedTexts.has(item)) {
        const values = isCase(item)
            ? [...item.own.map(searchedText), ...item.rows.flatMap(comparedValues)]
            : [item.id, ...item.rows.map(searchedRow)];
        searchedTexts.set(item, values.join("\0"));
    }
    return searchedTexts.get(item);
}

/** @param {ComparedRow} row */
function comparedValues(row) {
    return row.cells.flatMap(cell => [cell.before, cell.lost, cell.now]);
}

/** @param {Row} row */
function searchedRow(row) {
    const all = [row.before, row.after, row.context, ...row.parents.map(parent => parent.values)];
    return [...all.map(values => Object.values(values ?? {}).join("\0")), ...row.keys.map(key => key.new)].join("\0");
}

/**
 * Marks what the search has found in a text.
 * @param {string} text
 */
function marked(text) {
    if (search.patterns.length === 0) return [text];
    const any = new RegExp(`(${search.patterns.map(pattern => pattern.source).join("|")})`, "i");
    return text.split(any).map((part, index) => (index % 2 === 1 ? element("mark", part) : part));
}
