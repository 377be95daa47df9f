// Finds values in the lost rows, and in the rows that they refer to.

/** @typedef {{ table: string, cells: [string, unknown][], text: string }} Source The values of one row. */

/** @type {Map<Item, Source[]>} */
const sourcesOfItems = new Map();

/** @type {Map<Parent, Source>} */
const sourcesOfParents = new Map();

/** @type {{ patterns: RegExp[], isExact: boolean, isWhole: boolean }} */
let search = { patterns: [], isExact: true, isWhole: false };

/**
 * The texts that match only themselves, with what must not stand before and after them.
 *
 *   ann@example.org   is not in mary.ann@example.org, nor in ann@example.org.uk
 *   17                is in "order 17" and 17.00, but not in 170, 17.50, -17 or 2027-01-17
 */
const wholeValues = [
    {
        form: /^[^\s@]+@[^\s@]+\.[^\s@.]+$/,
        start: String.raw`(?:(?<![\p{L}\p{N}_.%+-]|\p{L}')|(?<=\\[nrt]))`,
        end: String.raw`(?![\p{L}\p{N}_-]|\.[\p{L}\p{N}])`,
    },
    {
        form: /^-?\d+(\.\d+)?$/,
        start: String.raw`(?<![\p{L}\p{N}_]|\d[-:.]|\d,(?=\d{3}\b)|-[\da-f]{4}-|(?:^|[\s\0])-)`,
        end: String.raw`(?:\.0+|(?<=\.\d+)0+)?(?![\p{L}\p{N}_@]|[-:.]\d|-[\da-f]{4})`,
    },
];

/**
 * Searches the text at the start of a word. If that finds nothing, its words may stand anywhere.
 * @param {string} text
 */
function setSearch(text) {
    const words = text.match(/\S+/g) ?? [];
    const isWhole = words.length > 0 && words.every(wholeValueOf);
    const start = /^\s*[\p{L}\p{N}]/u.test(text) && !isWhole ? String.raw`(?<![\p{L}\p{N}])` : "";
    const source = start + words.map(toPattern).join("\\s+") + (/\d\s*$/.test(text) ? "(?!\\d)" : "");
    search = { patterns: words.length > 0 ? [new RegExp(source, "iu")] : [], isExact: true, isWhole };
    if (!transactions.some(isFound) && !cases.some(isFound))
        search = { patterns: words.map(word => new RegExp(toPattern(word), "iu")), isExact: false, isWhole };
}

/** @param {string} word */
function wholeValueOf(word) {
    return wholeValues.find(one => one.form.test(word));
}

/** @param {string} word */
function toPattern(word) {
    const { start = "", end = "" } = wholeValueOf(word) ?? {};
    const shortest = /^-?\d+\.\d+$/.test(word) ? word.replace(/\.?0+$/, "") : word;
    return start + shortest.replace(/[\\^$.*+?()[\]{}|]/g, "\\$&").replace(/['\u2019]/g, "['\u2019]") + end;
}

/** @param {Item} item */
function isFound(item) {
    return search.patterns.every(pattern => sourcesOf(item).some(source => pattern.test(source.text)));
}

/** Returns the first value that the search has found, as in "customers.email: ann@example.org". @param {Item} item */
function describeHit(item) {
    const [pattern] = search.patterns;
    const source = pattern && sourcesOf(item).find(one => pattern.test(one.text));
    const [column, hit] = source?.cells.find(([, one]) => pattern.test(one ?? "")) ?? [];
    if (!column) return "";
    const value = `${hit}`;
    const start = Math.max(0, value.search(pattern) - 30);
    return `${shortName(source.table)}.${column}: ${start > 0 ? "\u2026" : ""}${value.slice(start, start + 100)}`;
}

/** A conflict is found only by its disputed row, which is the first that it compares. @param {Item} item */
function sourcesOf(item) {
    if (!sourcesOfItems.has(item)) {
        const rows = isCase(item) ? item.lostRows : item.rows;
        const compared = isCase(item) ? item.rows.slice(0, item.changes ? 1 : undefined) : [];
        const ids = isCase(item) ? (item.changes ? [] : item.transactions) : [item.id];
        const parents = new Set(rows.flatMap(ancestorsOf).map(reference => reference.row));
        sourcesOfItems.set(item, [
            ...rows.map(row => toSource(row.table, lostValues(row))),
            ...compared.map(row => toSource(row.table, row.cells.flatMap(comparedValues))),
            ...[...parents].map(sourceOfParent),
            toSource("transaction", ids.map(id => ["id", id])),
        ]);
    }
    return sourcesOfItems.get(item);
}

/** @param {Row} row */
function lostValues(row) {
    const versions = [row.before, row.after, row.context, row.now];
    return [...versions.flatMap(values => Object.entries(values ?? {})), ...row.keys.map(key => [key.column, key.new])];
}

/** @param {Cell} cell */
function comparedValues(cell) {
    return [cell.before, cell.lost, cell.now].map(value => [cell.column, value]);
}

/** @param {Parent} parent */
function sourceOfParent(parent) {
    if (!sourcesOfParents.has(parent))
        sourcesOfParents.set(parent, toSource(parent.table, parent.versions.flatMap(Object.entries)));
    return sourcesOfParents.get(parent);
}

/** @param {string} table @param {[string, unknown][]} cells @returns {Source} */
function toSource(table, cells) {
    return { table, cells, text: cells.map(([, value]) => value).join("\0") };
}

/** Returns what a search cannot find, because an empty result must not be taken for no loss. */
function listBlindSpots() {
    const unread = report.databases.flatMap(one => one.parents).filter(parent => parent.versions.length === 0);
    const tables = [...new Set(unread.map(parent => shortName(parent.table)))].sort().join(", ");
    return [
        "Values that were replaced after the failover, such as an earlier address. Search for the present one, too.",
        "Masked values, and the ends of long texts.",
        "Rows that no lost row refers to, or only by several columns together.",
        unread.length > 0 && `${count(unread.length, "row")} of ${tables}, which were deleted or could not be read.`,
        byId("warnings").hasChildNodes() && "Whatever the warnings at the top list.",
    ].filter(Boolean);
}

/**
 * Marks what the search has found in a text.
 * @param {string} text
 */
function marked(text) {
    if (search.patterns.length === 0) return [text];
    const any = new RegExp(`(${search.patterns.map(pattern => pattern.source).join("|")})`, "iu");
    return text.split(any).map((part, index) => (index % 2 === 1 ? element("mark", part) : part));
}
