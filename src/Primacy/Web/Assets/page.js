// Applies changes to an open page, updates ages, and shows when the connection is lost.
// Without JavaScript, the page reloads itself every few seconds.

const silentAfterMilliseconds = 5000;
const main = document.querySelector("[data-live]");
const lost = document.getElementById("lost");
const live = document.getElementById("live");
const news = document.getElementById("news");
const search = document.getElementById("search");

// Ages are based on the server's clock, which may differ from the client's, and on a monotonic clock here.
let serverTime = Number(main.dataset.now);
let heardAt = performance.now();
let title = document.title;
let source;
// The first event of a stream contains the whole page, possibly for another search than before.
let isFirst = true;

const now = () => serverTime + (performance.now() - heardAt);

// The same format as on the server.
function elapsed(milliseconds) {
    const seconds = Math.max(0, milliseconds) / 1000;
    if (seconds < 10) return `${seconds.toFixed(1)} s`;
    if (seconds < 120) return `${seconds.toFixed(0)} s`;
    if (seconds < 7200) return `${(seconds / 60).toFixed(0)} min`;
    return `${(seconds / 3600).toFixed(0)} h`;
}

function received(message) {
    serverTime = message.now;
    heardAt = performance.now();
    return message;
}

// Read once before each update: the browser lays out a changed page to answer a question about the selection.
let hasSelection = false;
const isSelected = node => hasSelection && getSelection().containsNode(node, true);
const keyOf = node => `${node.nodeName} ${node.dataset?.keep ?? node.classList?.[0] ?? ""}`;

// The newest content of fragments that could not be applied fully, because their text is selected.
const postponed = new Map();

// Changes only the nodes that differ, so that the focus, selections, scroll positions and expanded details stay. A new
// state (data-of) overrules the reader. Returns false if selected text was left as it is.
function patch(before, next, isNewState = false) {
    if (before.nodeType !== Node.ELEMENT_NODE) {
        if (before.data === next.data) return true;
        if (!isNewState && isSelected(before)) return false;
        before.data = next.data;
        return true;
    }
    isNewState ||= before.dataset.of !== next.dataset.of;
    for (const name of new Set([...before.getAttributeNames(), ...next.getAttributeNames()])) {
        const value = next.getAttribute(name);
        if (name === "data-copied" || (name === "open" && !isNewState) || value === before.getAttribute(name)) continue;
        if (value === null) before.removeAttribute(name);
        else before.setAttribute(name, value);
    }
    if (before.hasAttribute("data-at")) return true;
    let [place, isComplete] = [before.firstChild, true];
    for (const child of next.childNodes) {
        let same = place;
        while (same && keyOf(same) !== keyOf(child)) same = child.nodeType === Node.ELEMENT_NODE && same.nextSibling;
        if (!same) {
            before.insertBefore(child.cloneNode(true), place);
            continue;
        }
        removeFrom(place, same);
        isComplete = patch(same, child, isNewState) && isComplete;
        place = same.nextSibling;
    }
    removeFrom(place, null);
    return isComplete;
}

function removeFrom(node, end) {
    while (node !== end) {
        const gone = node;
        node = node.nextSibling;
        gone.remove();
    }
}

function update(before, next) {
    if (patch(before, next)) postponed.delete(before);
    else postponed.set(before, next);
}

function parse(html) {
    const template = document.createElement("template");
    template.innerHTML = html;
    return template.content.firstElementChild;
}

function take({ name, order, html }) {
    const region = document.querySelector(`[data-region="${name}"]`);
    const known = new Map([...region.children].map(piece => [piece.dataset.piece, piece]));
    for (const [key, text] of Object.entries(html)) {
        const next = parse(text);
        const before = known.get(key);
        if (before) update(before, next);
        else known.set(key, next);
    }
    if (!order) return;
    let place = region.firstElementChild;
    for (const piece of order.map(key => known.get(key))) {
        if (piece === place) place = place.nextElementSibling;
        else region.insertBefore(piece, place);
    }
    while (place) {
        const gone = place;
        place = place.nextElementSibling;
        gone.remove();
    }
}

const verdicts = () =>
    new Map([...document.querySelectorAll("[data-verdict]")].map(one => [one.dataset.cluster, one]));

// Announces changed verdicts to screen readers. A cluster that had no verdict on the overview was healthy.
function announce(before, isFiltered) {
    const [after, changes] = [verdicts(), []];
    for (const [cluster, card] of after)
        if (card.dataset.verdict !== (before.get(cluster) ?? (isFiltered ? card.dataset.verdict : "")))
            changes.push(`${cluster}: ${card.dataset.verdict}. ${card.querySelector(".verdict")?.textContent ?? ""}`);
    for (const cluster of isFiltered ? [] : before.keys())
        if (!after.has(cluster) && document.querySelector(`.calm [data-piece="${CSS.escape(cluster)}"]`))
            changes.push(`${cluster}: Healthy.`);
    if (changes.length > 0) news.textContent = changes.slice(0, 3).join(" ");
}

// Nothing moves between the press of a button and its click. A press whose end is missed delays changes only briefly.
const pressMaxMilliseconds = 3000;
const waiting = [];
let pressedAt = -Infinity;
addEventListener("pointerdown", () => { pressedAt = performance.now(); });
for (const end of ["pointerup", "pointercancel"])
    addEventListener(end, () => { pressedAt = performance.now() - pressMaxMilliseconds + 100; });

function refresh() {
    if (performance.now() - pressedAt < pressMaxMilliseconds) return;
    hasSelection = !getSelection().isCollapsed;
    waiting.splice(0).forEach(change);
    postponed.forEach((next, before) => update(before, next));
    count();
}

function change(message) {
    const before = new Map([...verdicts()].map(([cluster, card]) => [cluster, card.dataset.verdict]));
    message.regions.forEach(take);
    title = message.title;
    announce(before, isFirst);
    isFirst = false;
}

// Assigning the same text would draw the page again.
function write(element, text) {
    if (element.textContent !== text) element.textContent = text;
}

function count() {
    const silent = performance.now() - heardAt;
    const isLost = silent > silentAfterMilliseconds || source.readyState === EventSource.CLOSED
        || (source.readyState === EventSource.CONNECTING && silent > 1500);
    document.body.classList.toggle("lost", isLost);
    live.classList.toggle("on", !isLost);
    write(live, isLost ? "" : "live");
    document.title = isLost ? "(?) Primacy" : title;
    if (isLost && lost.hidden) {
        const since = new Date(Date.now() - silent).toLocaleTimeString();
        lost.textContent = `Not live since ${since}: Primacy does not respond. The data below is from that time.`;
    }
    lost.hidden = !isLost;
    for (const age of document.querySelectorAll("[data-at]"))
        if (!age.textContent || !isSelected(age)) write(age, elapsed(now() - Number(age.dataset.at)));
    for (const card of document.querySelectorAll("[data-looked]:not([data-looked=''])"))
        card.classList.toggle("old", now() - Number(card.dataset.looked) > Number(card.dataset.oldAfter));
}

// EventSource stops after an error response, such as from a proxy whose server is gone.
function connect() {
    source?.close();
    isFirst = true;
    source = new EventSource(main.dataset.live);
    source.addEventListener("change", event => { waiting.push(received(JSON.parse(event.data))); refresh(); });
    source.addEventListener("tick", event => { received(JSON.parse(event.data)); refresh(); });
}

lost.hidden = true;
connect();
setInterval(() => { if (source.readyState === EventSource.CLOSED) connect(); }, 2000);
setInterval(refresh, 250);

// Filters the overview while the user types. The address is the same as that of the form.
let typing;
search?.addEventListener("input", () => {
    clearTimeout(typing);
    typing = setTimeout(() => {
        const query = search.value.trim() === "" ? "" : `?${new URLSearchParams({ q: search.value.trim() })}`;
        history.replaceState(null, "", `/${query}`);
        main.dataset.live = `/events${query}`;
        connect();
    }, 150);
});
