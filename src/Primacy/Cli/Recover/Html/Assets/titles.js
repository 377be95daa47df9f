// Finds the texts by which a person recognizes a row, such as the title of an issue or the name of its author.

const timestamp = /^\d{4}-\d\d-\d\d([T ]\d|$)/;
const blankRank = 4;

/** Flags, hashes, binary data, and JSON or other serialized values. */
const technical = /^([tf]|true|false|null)$|^[\da-f-]{16,}$|^\\x|^[[{]|^[a-z]:\d+:|^---\n|^\$\w+\$|^\w*\*{3}\w+$/i;

/** The names of columns with telling texts, the best first. A name only orders what is shown. */
const tellingNames = [/title|subject|summary|^name$/i, /mail|login|name/i, /content|body|text|note|comment|descr/i];
const person = /user|author|poster|owner|customer|creator|client|member|account|buyer/i;
const stateNames = /(status|state|type|kind|class|currency|plan|role)$/i;
const amountNames = /amount|total|price|cents|cost|fee|balance|credit/i;

/** @type {Map<string, Map<string, number>>} How often each value occurs in each column of the report. */
const frequencies = new Map();
for (const row of transactions.flatMap(one => one.rows)) {
    for (const [column, value] of Object.entries(row.after ?? row.before ?? {})) {
        const name = `${row.table}.${column}`;
        if (!frequencies.has(name)) frequencies.set(name, new Map());
        frequencies.get(name).set(value, (frequencies.get(name).get(value) ?? 0) + 1);
    }
}

/** @param {string | null | undefined} value */
function isBlank(value) {
    return !value || /^(0(\.0*)?|f|false|\{\}|\[\])$/.test(value);
}

/** @param {Values} [values] */
function withoutTimes(values = {}) {
    return Object.entries(values).filter(([, value]) => value && !timestamp.test(value));
}

/** @param {string | null | undefined} value */
function isText(value) {
    return Boolean(value) && /\p{L}/u.test(value) && !technical.test(value) && !timestamp.test(value);
}

/**
 * Returns the texts of a row, the most telling first. A value that many rows share, such as a status, tells little.
 * @param {string} table
 * @param {Values} [values]
 * @returns {{ text: string, rank: number }[]}
 */
function textsOf(table, values = {}) {
    return Object.entries(values)
        .filter(([, value]) => isText(value))
        .map(([column, text]) => {
            const counts = frequencies.get(`${table}.${column}`);
            const isCommon = stateNames.test(column) || (counts?.get(text) > 3 && counts.size < 4);
            const named = tellingNames.findIndex(name => name.test(column) && !/type|class|^lower/i.test(column));
            const rank = (named < 0 ? tellingNames.length : named) + (isCommon ? 4 : 0) - Number(text.includes("@"));
            return { text: text.replace(/\s+/g, " ").replace(/^(.{80}).+/su, "$1\u2026"), rank };
        })
        .sort((a, b) => a.rank - b.rank);
}

/** @param {Row} row */
function valuesOf(row) {
    return { ...row.context, ...(row.after ?? row.before) };
}

/** A status is no name, so an order that has no other text has none. @param {Reference} reference */
function namesOfParent({ row }) {
    return textsOf("", row.versions[0]).filter(one => one.rank <= tellingNames.length).slice(0, 1);
}

/** @param {Reference} reference */
function nameOfParent(reference) {
    return namesOfParent(reference)[0]?.text;
}

/** Returns the nearest person that rows lead to, such as the customer of a payment's order. @param {Row[]} rows */
function personOf(rows) {
    return rows.flatMap(ancestorsOf).find(one => nameOfParent(one) && person.test(`${one.column} ${one.row.table}`));
}

/** Returns the first amount of some rows, as in "total 49.90". @param {Row[]} rows */
function amountOf(rows) {
    const isAmount = ([column, value]) =>
        amountNames.test(column) && !/id$/i.test(column) && /^-?\$?[\d.,]+$/.test(value);
    return rows.flatMap(row => Object.entries(valuesOf(row))).find(isAmount)?.join(" ");
}

/**
 * Returns the most telling text of the work. The rows that it inserts precede those that it only changes or refers to.
 * @param {Item} item
 */
function titleOf(item) {
    if (isCase(item) && item.column) return `What is ${shortName(item.column.column)}?`;
    const rows = lostRowsOf(item).slice(0, 20);
    const isOwn = row => row.change === "insert" || row === rows[0];
    const texts = rows.flatMap((row, place) => [
        ...textsOf(row.table, valuesOf(row))
            .map(({ text, rank }) => ({ text, rank: rank + (place === 0 ? 0 : isOwn(row) ? 2.1 : 3.1) })),
        ...row.parents.flatMap(namesOfParent).map(({ text, rank }) => ({ text, rank: rank + 3.2 })),
    ]);
    const customer = personOf(rows);
    if (customer) texts.push({ text: nameOfParent(customer), rank: 4.3 });
    return texts.sort((a, b) => a.rank - b.rank)[0]?.text ?? kindOf(item);
}

/**
 * Returns the amount of the work, its person and the other rows that it refers to, as in "poster: ada", and then its
 * further texts.
 * @param {Item} item
 */
function gistOf(item) {
    if (isCase(item) && item.column) return `Holds back ${count(item.column.holds, "transaction")}`;
    const [rows, title] = [lostRowsOf(item).slice(0, 20), titleOf(item)];
    const parents = [personOf(rows), ...rows.flatMap(row => row.parents)].filter(Boolean);
    const references = parents
        .filter(parent => parents.find(first => nameOfParent(first) === nameOfParent(parent)) === parent)
        .filter(parent => ![undefined, title].includes(nameOfParent(parent)))
        .map(parent => `${parent.column.replace(/(?<=.)_?id$/i, "")}: ${nameOfParent(parent)}`);
    const own = rows.slice(0, 1).flatMap(row => textsOf(row.table, valuesOf(row)));
    const texts = own.map(one => one.text).filter(text => text !== title);
    const all = [amountOf(rows), ...references.slice(0, 3), ...texts].filter(Boolean);
    return [...new Set(all)].slice(0, 4).join(" \u00b7 ");
}

/**
 * Orders the columns of a row that do not differ: texts, references, other values, and blank ones.
 * @param {string} column
 * @param {string | null | undefined} value
 * @param {Reference[]} parents
 */
function rankColumn(column, value, parents) {
    if (isBlank(value)) return blankRank;
    if (isText(value)) return 1;
    return parents.some(parent => parent.column === column) ? 2 : 3;
}
