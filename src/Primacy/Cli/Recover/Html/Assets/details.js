// Draws a transaction or a case: its entry in the list, and its details.

const changes = { insert: "New in", update: "Changed in", delete: "Deleted from" };
const timestamp = /^\d{4}-\d\d-\d\d[T ]\d/;
const kinds = { pair: "Possible duplicate in", conflict: "Conflict in", other: "Waiting in" };

/** @param {Item} item */
function titleOf(item) {
    if (isCase(item)) return item.table ? `${kinds[item.kind]} ${shortName(item.table)}` : "Waiting";
    const [row] = lostRowsOf(item);
    return row ? titleOfRow(row) : `Transaction ${item.id}`;
}

/** @param {Row} row */
function titleOfRow(row) {
    return `${changes[row.change]} ${shortName(row.table)}`;
}

/** @param {Item} item */
function drawBadge(item) {
    if (!isCase(item)) return element(`span.badge.${item.fate}`, fates[item.fate].label);
    const choice = chosen.get(item);
    return choice ? element("span.badge.decided", choice.label) : element("span.badge.open", "Open");
}

/** @param {Item} item */
function drawEntry(item) {
    const [row] = lostRowsOf(item);
    const values = withoutTimes(row?.after ?? row?.before).map(pair => pair.join(" "));
    return [
        element("b", titleOf(item)),
        drawBadge(item),
        element("span.gist", marked(gistOf(item))),
        element("small", marked(values.join(", "))),
        item.committed && element("time", element("small", timeOfDay(item.committed))),
    ];
}

/**
 * Returns the texts by which a person recognizes the work, such as the customer and the products of an order.
 * @param {Item} item
 */
function gistOf(item) {
    const rows = lostRowsOf(item);
    if (rows.length === 0) return "";
    const [main] = rows;
    const parents = rows.flatMap(row => row.parents).filter(parent => parent.table !== main.table);
    const names = [main.context, ...parents.map(parent => parent.values)].flatMap(one => textsOf(one).slice(0, 1));
    return [...new Set(emailsFirst([...names, ...textsOf(main.after ?? main.before)]))]
        .slice(0, 4)
        .map(text => text.replace(/^(.{80}).+/su, "$1\u2026"))
        .join(" \u00b7 ");
}

/** @param {Values} [values] */
function textsOf(values) {
    return emailsFirst(withoutTimes(values).map(([, value]) => value).filter(value => /\p{L}/u.test(value)));
}

/** @param {string[]} texts */
function emailsFirst(texts) {
    return texts.toSorted((a, b) => Number(b.includes("@")) - Number(a.includes("@")));
}

/** @param {Values} [values] */
function withoutTimes(values = {}) {
    return Object.entries(values).filter(([, value]) => value && !timestamp.test(value));
}

/** @param {Transaction} transaction @param {(item: Item) => void} open */
function drawTransaction(transaction, open) {
    const { id, database, committed, fate, reason, decidedBy, cases } = transaction;
    const drawCaseLink = one =>
        element("p", button("plain", () => open(one), `Decide: ${titleOf(one)}`), " ", drawBadge(one));
    return [
        element("p", drawBadge(transaction), ` ${fates[fate].meaning}`, decidedBy && ` Decided by: ${decidedBy}.`),
        ...paged(cases, drawCaseLink, 5),
        reason && cases.length === 0 && element("p", `Reason: ${reason}`),
        ...transaction.notes.map(note => element("p.notice", note)),
        ...paged(lostRowsOf(transaction), row => drawRow(row, fate)),
        element("p.more", `Transaction ${id} in the database ${database.name}`, committed && `, ${utc(committed)}`),
    ];
}

/** @param {Row} row @param {string} fate */
function drawRow(row, fate) {
    const isUpdate = row.change === "update";
    const lines = Object.entries(row.after ?? row.before ?? {}).map(([column, value]) => element("tr",
        element("th", column),
        isUpdate && element("td", drawValue(row.before?.[column])),
        element("td", drawValue(value), drawNewKey(row, column, fate))));
    const context = withoutTimes(row.context).map(pair => pair.join(" ")).join(", ");
    return element("div",
        element("h3", titleOfRow(row)),
        context && element("p.more", marked(context)),
        drawParents([row]),
        table(isUpdate ? ["Column", "Before", "After"] : ["Column", "Value"], lines));
}

/** @param {Row} row @param {string} column @param {string} fate */
function drawNewKey(row, column, fate) {
    const key = row.keys.find(one => one.column === column && one.old !== one.new);
    const words = fate === "ready" ? "will change, probably to" : "is now";
    return key && [" ", element("span.badge.info", `${words} `, marked(key.new))];
}

/** @param {Row[]} rows */
function drawParents(rows) {
    const texts = rows
        .flatMap(row => row.parents)
        .filter(parent => Object.values(parent.values ?? {}).some(Boolean))
        .map(parent => `${shortName(parent.table)}: ${Object.values(parent.values).filter(Boolean).join(", ")}`);
    return texts.length > 0 && element("p.more", "Refers to ", marked([...new Set(texts)].slice(0, 10).join("; ")));
}

/** @param {string | null | undefined} value */
function drawValue(value) {
    if (value) return marked(value);
    return [element("i.absent", value === undefined ? "unknown" : value === null ? "no value" : "empty")];
}

/** @param {Case} one @param {(item: Item) => void} open @param {(code: string | null) => void} decide */
function drawCase(one, open, decide) {
    const options = one.choices.map((choice, index) => {
        const isChosen = chosen.get(one) === choice;
        const option = button("option", () => decide(isChosen ? null : choice.code),
            element("b", element("kbd", `${index + 1}`), ` ${choice.label}`),
            element("small", choice.result));
        return Object.assign(option, { id: `choice-${choice.code}`, ariaPressed: `${isChosen}` });
    });
    return [
        element("p", element("b", marked(gistOf(one)))),
        element("p", one.question),
        one.notes.length > 0 && element("ul.more", one.notes.map(note => element("li", note))),
        options.length > 0
            ? element("div.options", options)
            : element("p.notice", "This cannot be decided here. Ask your database administrator."),
        ...drawLinks("Also waiting for this choice:", one.later, one.dependents.length, open),
        ...paged(one.rows, row => drawComparison(row, one)),
        ...drawLinks("This choice is about", one.own, one.transactions.length, open),
    ];
}

/** @param {string} title @param {Transaction[]} listed @param {number} total @param {(item: Item) => void} open */
function drawLinks(title, listed, total, open) {
    if (total === 0) return [];
    const drawLink = one => element("li", button("link", () => open(one), titleOf(one)), ` ${gistOf(one)}`);
    return [
        element("h3", `${title} ${count(total, "transaction")}`),
        element("ul.more", paged(listed, drawLink, 5),
            total > listed.length && element("li", `${number(total - listed.length)} only in the CSV`)),
    ];
}

/** @param {ComparedRow} row @param {Case} one */
function drawComparison(row, one) {
    const lines = row.cells.map(cell => element(
        cell.isIncidental ? "tr.incidental" : cell.differs ? "tr.differs" : "tr",
        element("th", cell.column),
        row.hasBefore && element("td", drawValue(cell.before ?? null)),
        element("td.lost-value", row.hasLost ? drawSide(cell, cell.lost, cell.now) : element("i", "deleted")),
        element("td.present-value",
            row.hasNow ? drawSide(cell, cell.now, cell.lost) : element("i", "no such row"),
            drawDelay(cell))));
    const verdict = describeComparison(row);
    return element("div",
        element("h3", `${shortName(row.table)} `, verdict && element("span.badge.repeated", verdict)),
        drawParents(findLostRow(row, one)),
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
 * Returns the lost row of a comparison, or none if that is ambiguous. Only whole numbers are written alike in both.
 * @param {ComparedRow} compared
 * @param {Case} one
 */
function findLostRow(compared, one) {
    const numbers = compared.cells.filter(cell => /^\d+$/.test(cell.lost));
    const rows = one.own
        .flatMap(transaction => transaction.rows)
        .filter(row => shortName(row.table) === shortName(compared.table))
        .filter(row => numbers.every(cell => (row.after?.[cell.column] ?? cell.lost) === cell.lost));
    return rows.length === 1 ? rows : [];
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
