// Reads the data that ReportData.cs describes, and links its cases and transactions.

/**
 * @typedef {Record<string, string | null>} Values
 * @typedef {{ place: number, row: Parent, column: string, key: string, isGuess: boolean }} Reference
 * @typedef {{ table: string, versions: Values[], parents: Reference[] }} Parent
 * @typedef {{ number: string, table: string, change: string, before?: Values, after?: Values, context?: Values,
 *     now?: Values, isGone?: boolean, keys: { column: string, old: string, new: string }[],
 *     parents: Reference[] }} Row
 * @typedef {{ id: number, committed?: string, fate: string, reason?: string, decidedBy?: string, notes: string[],
 *     rows: Row[], rowCount: number }} StoredTransaction
 * @typedef {{ column: string, before?: string, lost?: string, now?: string, differs: boolean,
 *     isIncidental: boolean }} Cell
 * @typedef {{ table: string, hasBefore: boolean, hasLost: boolean, hasNow: boolean, cells: Cell[] }} ComparedRow
 * @typedef {{ code: string, label: string, result: string, lines: string[], settles: string[] }} Choice
 * @typedef {{ column: string, guess: string, evidence: string, holds: number, suggestion?: string }} Guess
 * @typedef {{ kind: string, table: string, question: string, transactions: number[], dependents: number[],
 *     rows: ComparedRow[], notes: string[], choices: Choice[], openLines: string[], column?: Guess,
 *     changes?: string[], disputed: string[] }} StoredCase
 * @typedef {{ name: string, heading: string, lines: string[], transactions: StoredTransaction[],
 *     cases: StoredCase[], parents: Parent[] }} Database
 * @typedef {{ first?: string, last?: string, totals: Record<string, number>, bars: Record<string, number>[] }} Chart
 * @typedef {StoredTransaction & { database: Database, cases: Case[] }} Transaction
 * @typedef {StoredCase & { database: Database, committed?: string, own: Transaction[], later: Transaction[],
 *     lostRows: Row[] }} Case
 * @typedef {Transaction | Case} Item
 */

/** @type {{ name: string, command: string, created: string, chart: Chart, databases: Database[] }} */
const report = JSON.parse(document.getElementById("data").textContent);

const fates = {
    applied: { label: "Back", meaning: "It is back in the database." },
    ready: { label: "Can come back", meaning: "It is still missing. Your administrator can bring it back now." },
    repeated: { label: "Entered again", meaning: "It was entered again, so that the lost one is not needed." },
    skipped: { label: "Skipped", meaning: "It will not be brought back." },
    waiting: { label: "Waiting", meaning: "It is saved, but still missing in the database." },
};

const linked = report.databases.map(link);
const transactions = linked.flatMap(one => one.transactions).sort(byTime);
const cases = linked.flatMap(one => one.cases).sort((a, b) => holdsOf(b) - holdsOf(a) || byTime(a, b));

/**
 * @param {Database} database
 * @returns {{ transactions: Transaction[], cases: Case[] }}
 */
function link(database) {
    const rows = database.transactions.flatMap(one => one.rows);
    for (const reference of [...rows, ...database.parents].flatMap(row => row.parents))
        reference.row = database.parents[reference.place];
    const byNumber = new Map(rows.map(row => [row.number, row]));
    const byId = new Map(database.transactions.map(one => [one.id, { ...one, database, cases: [] }]));
    const find = ids => ids.flatMap(id => byId.get(id) ?? []);
    const cases = database.cases.map(one => {
        const own = find(one.transactions);
        const lostRows = one.changes?.flatMap(number => byNumber.get(number) ?? []) ?? own.flatMap(all => all.rows);
        return { ...one, database, committed: own[0]?.committed, own, later: find(one.dependents), lostRows };
    });
    for (const one of cases) {
        for (const transaction of [...one.own, ...one.later]) transaction.cases.push(one);
    }
    return { transactions: [...byId.values()], cases };
}

/** @param {Item} a @param {Item} b */
function byTime(a, b) {
    return (Date.parse(a.committed) || 0) - (Date.parse(b.committed) || 0);
}

/** The questions about the schema come first. @param {Case} one */
function holdsOf(one) {
    return one.column?.holds ?? -1;
}

/** @param {Item} item @returns {item is Case} */
function isCase(item) {
    return "question" in item;
}

/** @param {string} table */
function shortName(table) {
    return table.replace(/^public\./, "");
}

/** @param {Item} item */
function tablesOf(item) {
    return isCase(item) ? [shortName(item.table)] : item.rows.map(row => shortName(row.table));
}

/**
 * Returns the lost rows, the most telling first: an order precedes its items, and these precede the changed stock.
 * A conflict has only its disputed row.
 * @param {Item} item
 */
function lostRowsOf(item) {
    const rows = isCase(item) ? item.lostRows : item.rows;
    const subject = isCase(item) ? shortName(item.table) : null;
    const inserted = new Set(rows.filter(row => row.change === "insert").map(row => row.table));
    return rows.toSorted((a, b) => rank(a) - rank(b));

    /** @param {Row} row */
    function rank(row) {
        if (shortName(row.table) === subject) return 0;
        if (row.change !== "insert") return 3;
        return row.parents.some(parent => inserted.has(parent.row.table)) ? 2 : 1;
    }
}

/**
 * Returns the references by which a row leads to others, the nearest first. No way enters a table twice, because that
 * would lead from one customer to another.
 * @param {Row} row
 * @returns {Reference[]}
 */
function ancestorsOf(row) {
    const ways = row.parents.map(reference => ({ reference, tables: [row.table] }));
    const visited = new Set(row.parents.map(reference => reference.row));
    for (const { reference, tables } of ways) {
        const passed = [...tables, reference.row.table];
        for (const next of reference.row.parents) {
            if (visited.has(next.row) || passed.includes(next.row.table)) continue;
            visited.add(next.row);
            ways.push({ reference: next, tables: passed });
        }
    }
    return ways.map(way => way.reference);
}
