// Draws a transaction or a case: its entry in the list, and its details.

const changes = { insert: "New in", update: "Changed in", delete: "Deleted from" };
const kinds = {
    pair: "Possible duplicate in",
    conflict: "Conflict in",
    touch: "Newer change concerns",
    schema: "Question about",
    other: "Waiting in",
};

/** Says what has happened, and in which table. @param {Item} item */
function kindOf(item) {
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
    if (!isDecided(item)) return element("span.badge.open", "Open");
    const other = isSkippedElsewhere(item) ? "Skipped in another case" : undefined;
    return element("span.badge.decided", other ?? chosen.get(item)?.label ?? "Settled");
}

/** Says how the choices in other cases bear on this one. @param {Case} one */
function describeSettling(one) {
    if (isSkippedElsewhere(one)) return "Your choice in another case skips this work.";
    if (!isSettled(one)) return "";
    return chosen.has(one)
        ? "Your decision here takes precedence over your decision about this column. Click it again to take it back."
        : "Your decision in another case applies to this column.";
}

/** @param {Item} item */
function drawEntry(item) {
    return [
        element("b", marked(titleOf(item))),
        drawBadge(item),
        element("span.gist", marked(gistOf(item))),
        search.patterns.length > 0 && element("small.gist", "Found in ", marked(describeHit(item))),
        element("small", kindOf(item)),
        item.committed && element("time", element("small", timeOfDay(item.committed))),
    ];
}

/** @param {Transaction} transaction @param {(item: Item) => void} open */
function drawTransaction(transaction, open) {
    const { id, database, committed, fate, reason, decidedBy, cases } = transaction;
    const drawCaseLink = one =>
        element("p", button("plain", () => open(one), `Decide: ${kindOf(one)}`), " ", drawBadge(one));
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
    const differing = Object.keys(row.now ?? {})
        .filter(column => !row.keys.some(key => key.column === column && key.new === row.now[column]));
    const drawLine = ([column, value]) => element(differing.includes(column) ? "tr.differs" : "tr",
        element("th", column),
        isUpdate && element("td", drawValue(row.before?.[column])),
        element("td", drawValue(value), drawParentOf(row.parents, column, value), drawNewKey(row, column, fate)),
        differing.length > 0 && element("td.present-value", drawValue(column in row.now ? row.now[column] : value)));
    const rank = ([column, value]) =>
        (isUpdate && value !== row.before?.[column]) || differing.includes(column)
            ? 0
            : rankColumn(column, value, row.parents);
    const lines = drawRanked(Object.entries(row.after ?? row.before ?? {}), rank, drawLine);
    const context = withoutTimes(row.context).filter(([, value]) => !isBlank(value)).map(pair => pair.join(" "));
    const presence = fate === "applied" && describePresence(row, differing);
    return element("div",
        element("h3", titleOfRow(row)),
        context.length > 0 && element("p.more", marked(context.join(", "))),
        drawParents(row),
        presence && element("p.notice", presence),
        table(["Column", isUpdate && "Before", "Lost", differing.length > 0 && "In the database now"].filter(Boolean),
            lines));
}

/** Says how a row that came back differs from the lost one. @param {Row} row @param {string[]} differing */
function describePresence(row, differing) {
    if (row.isGone) return "The database no longer has this row.";
    if (row.change !== "delete" && !row.now) return "Primacy cannot check which values this row has now.";
    return differing.length > 0
        ? `The database has another value of ${differing.join(", ")}, by a decision or a later change.`
        : "";
}

/** @param {Row} row @param {string} column @param {string} fate */
function drawNewKey(row, column, fate) {
    const key = row.keys.find(one => one.column === column && one.old !== one.new);
    const words = fate === "ready" ? "will change, probably to" : "is now";
    return key && [" ", element("span.badge.info", `${words} `, marked(key.new))];
}

/** @param {Row} row */
function drawParents(row) {
    const describe = parent => textsOf("", parent.versions[0]).slice(0, 4).map(one => one.text).join(", ");
    const texts = ancestorsOf(row)
        .filter(reference => describe(reference.row))
        .map(reference => `${shortName(reference.row.table)}: ${describe(reference.row)}`);
    return texts.length > 0 && element("p.more", "Refers to ", marked([...new Set(texts)].slice(0, 10).join("; ")));
}

/** @param {Reference[]} parents @param {string} column @param {string | null} [value] */
function drawParentOf(parents, column, value) {
    const parent = parents.find(one => one.column === column && one.key === value && nameOfParent(one));
    return parent && [" ", element("span.badge.info", parent.isGuess && "probably ", marked(nameOfParent(parent)))];
}

/**
 * Draws the lines of a table by their rank. Those of many blank columns are hidden at first.
 * @template T
 * @param {T[]} items
 * @param {(item: T) => number} rank
 * @param {(item: T) => HTMLElement} draw
 */
function drawRanked(items, rank, draw) {
    const lines = items.toSorted((a, b) => rank(a) - rank(b)).map(draw);
    const blank = items.filter(item => rank(item) === blankRank).length;
    if (blank < 3 || blank === items.length) return lines;
    const show = () => more.replaceWith(...lines.slice(-blank));
    const cell = element("td", button("link", show, `Show ${blank} columns that are empty, 0 or false`));
    const more = element("tr", Object.assign(cell, { colSpan: lines[0].childElementCount }));
    return [...lines.slice(0, -blank), more];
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
            element("small", choice.result, describeConsequence(one, choice)));
        return Object.assign(option, { id: `choice-${choice.code}`, ariaPressed: `${isChosen}` });
    });
    return [
        element("p", element("b", kindOf(one)), gistOf(one) && " \u00b7 ", marked(gistOf(one))),
        element("p", one.question),
        describeSettling(one) && element("p.notice", describeSettling(one)),
        one.notes.length > 0 && element("ul.more", one.notes.map(note => element("li", note))),
        options.length > 0
            ? element("div.options", options)
            : element("p.notice", "This cannot be decided here. Ask your database administrator."),
        ...drawLinks("Also waiting for this choice:", one.later, one.dependents.length, open),
        ...paged(one.rows, row => drawComparison(row, one)),
        ...drawLinks("This choice is about", one.own, one.transactions.length, open),
    ];
}

/**
 * Says what a choice does to the other cases, and to the work that waits for it.
 * @param {Case} one
 * @param {Choice} choice
 */
function describeConsequence(one, choice) {
    const index = indexSettling([[one, choice]]);
    const settled = cases.filter(other => isSettledBy(other, index)).length;
    const others = settled > 0 ? ` That settles ${count(settled, "other case")}.` : "";
    if (choice.code.startsWith("skip")) return others;
    const own = new Set(one.own.flatMap(transaction => transaction.cases));
    const open = [...own]
        .filter(other => other !== one && !other.column)
        .filter(other => !isDecided(other) && !isSettledBy(other, index));
    const freed = one.dependents.length;
    const later = freed > 0 ? ` That frees up to ${count(freed, "later transaction")}.` : "";
    const waits = open.length > 0 && choice.code !== "same" && one.kind !== "schema";
    return others + (waits ? ` It still waits for ${count(open.length, "other case")}.` : later);
}

/** @param {string} title @param {Transaction[]} listed @param {number} total @param {(item: Item) => void} open */
function drawLinks(title, listed, total, open) {
    if (total === 0) return [];
    const drawLink = one => element("li", button("link", () => open(one), titleOf(one)), ` ${kindOf(one)}`);
    return [
        element("h3", `${title} ${count(total, "transaction")}`),
        element("ul.more", paged(listed, drawLink, 5),
            total > listed.length && element("li", `${number(total - listed.length)} only in the CSV`)),
    ];
}
