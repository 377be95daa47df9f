// Creates elements. Strings always become text nodes, and the page's policy forbids parsing any as HTML.

/** @typedef {Node | string | false | null | undefined} Child */

const pageSize = 50;

/** @param {string} id @returns {any} */
function byId(id) {
    return document.getElementById(id);
}

/**
 * @param {string} selector A tag with its classes, such as "p.notice".
 * @param {...(Child | Child[])} children
 */
function element(selector, ...children) {
    const [tag, ...classes] = selector.split(".");
    const created = document.createElement(tag);
    created.classList.add(...classes);
    return fill(created, ...children);
}

/** @param {HTMLElement} parent @param {...(Child | Child[])} children */
function fill(parent, ...children) {
    parent.replaceChildren();
    for (const child of children.flat()) {
        if (child) parent.append(typeof child === "string" ? visible(child) : child);
    }
    return parent;
}

/** @param {string} classes @param {() => void} action @param {...(Child | Child[])} children */
function button(classes, action, ...children) {
    const created = element(`button.${classes}`, ...children);
    created.addEventListener("click", action);
    return created;
}

/** @param {string[]} titles @param {HTMLElement[]} rows */
function table(titles, rows) {
    const head = element("tr", titles.map(title => element("th", title)));
    return element("table", element("thead", head), element("tbody", rows));
}

/**
 * Draws the first items, and a button for the next ones.
 * @template T
 * @param {T[]} items
 * @param {(item: T) => HTMLElement} draw
 * @returns {HTMLElement[]}
 */
function paged(items, draw, size = pageSize) {
    const [first, rest] = [items.slice(0, size).map(draw), items.slice(size)];
    if (rest.length === 0) return first;
    const showMore = () => more.replaceWith(...paged(rest, draw));
    const more = element(first[0].localName, button("link", showMore, `Show more (${number(rest.length)} left)`));
    return [...first, more];
}

/** @param {string} title @param {...(Child | Child[])} children */
function showDialog(title, ...children) {
    const dialog = byId("dialog");
    const heading = Object.assign(element("h2", title), { id: "dialog-title" });
    const close = Object.assign(button("plain", () => dialog.close(), "Close"), { autofocus: true });
    fill(dialog, heading, ...children, close);
    if (dialog.open) close.focus();
    else dialog.showModal();
    dialog.scrollTop = 0;
}

/**
 * Replaces the characters that would hide a difference, or change how the text beside them reads.
 * @param {string} text
 */
function visible(text) {
    return text.replace(/(?![\n\r\t])[\p{Cc}\p{Cf}\p{Zl}\p{Zp}]/gu, "\ufffd");
}

/** @param {number} value */
function number(value) {
    return value.toLocaleString("en-US");
}

/** @param {number} value @param {string} noun */
function count(value, noun) {
    return `${number(value)} ${noun}${value === 1 ? "" : "s"}`;
}

/** @param {number} seconds */
function duration(seconds) {
    for (const [unit, length] of Object.entries({ day: 86400, hour: 3600, minute: 60, second: 1 })) {
        if (seconds >= 2 * length) return count(Math.round(seconds / length), unit);
    }
    return "a moment";
}

/** @param {string} time */
function utc(time) {
    return `${new Date(time).toISOString().slice(0, 19).replace("T", " ")} UTC`;
}

/** @param {string} time */
function timeOfDay(time) {
    return new Date(time).toISOString().slice(11, 19);
}
