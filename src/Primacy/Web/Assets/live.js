// What all live pages share: it requests data, applies it, and shows whether the page is current.
// Without JavaScript, a page reloads itself every few seconds.

const lost = document.getElementById("lost");
const live = document.getElementById("live");

// A monotonic clock that also counts the time in which the device sleeps, unlike performance.now().
let slept = 0;
export function clock() {
    slept = Math.max(slept, Date.now() - performance.timeOrigin - performance.now());
    return performance.now() + slept;
}

export const pause = milliseconds => new Promise(resume => setTimeout(resume, milliseconds));

const [navigation] = performance.getEntriesByType("navigation");

// The earliest time at which the service can have made the data on the page. Its arrival proves nothing, because a
// slow link delivers old data.
export let dataAt = clock() - performance.now() + (navigation?.requestStart ?? 0);

const noResponse = "Primacy does not respond.";
let receivedAt = -Infinity;
// The reason why the last request has ended; null while requests work.
let problem = null;

// Names a reason why the data is old although the last request has worked.
export function doubt(reason) {
    problem = reason;
}

// Passes on the text of a response as it arrives. Returns true if the response was complete.
export async function request(url, receive, stop = new AbortController()) {
    const stalledMilliseconds = 15_000;
    let watchdog = setTimeout(() => stop.abort(), stalledMilliseconds);
    try {
        // With this header, the service does not make the browser open its dialog for a password.
        const response = await fetch(url, { signal: stop.signal, headers: { "X-Requested-With": "XMLHttpRequest" } });
        if (!response.ok) {
            // Access has ended, so the sign-in page replaces the data. A proxy that refuses only scripts must not
            // cause one reload after another.
            const mayReload = receivedAt > -Infinity || navigation?.type !== "reload";
            if (response.status === 401 && mayReload) location.reload();
            problem = (await response.json()).detail ?? noResponse;
            return false;
        }
        const reader = response.body.pipeThrough(new TextDecoderStream()).getReader();
        for (let part; !(part = await reader.read()).done;) {
            clearTimeout(watchdog);
            watchdog = setTimeout(() => stop.abort(), stalledMilliseconds);
            [receivedAt, problem] = [clock(), null];
            receive(part.value);
        }
        return true;
    } catch {
        if (stop.signal.reason !== restart) problem = noResponse;
        return false;
    } finally {
        clearTimeout(watchdog);
        stop.abort();
    }
}

// The reason with which a page aborts a request that it replaces by another one.
export const restart = Symbol("restart");

// Read once before each update: the browser lays out a changed page to answer a question about the selection.
let hasSelection = false;
export const isSelected = node => hasSelection && getSelection().containsNode(node, true);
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
    // Where lines move, as in a timeline, selected text would stay beside the time of another line.
    if (!isNewState && before.hasAttribute("data-whole") && isSelected(before)) return before.isEqualNode(next);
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

export function update(before, next) {
    if (patch(before, next)) postponed.delete(before);
    else postponed.set(before, next);
}

// Nothing moves between the press of a button and its click. A press whose end is missed delays changes only briefly.
const pressMaxMilliseconds = 3000;
const waiting = [];
let pressedAt = -Infinity;
addEventListener("pointerdown", () => { pressedAt = performance.now(); });
for (const end of ["pointerup", "pointercancel"])
    addEventListener(end, () => { pressedAt = performance.now() - pressMaxMilliseconds + 100; });

// Applies data that is no older than the given time, as soon as no button is pressed.
export function apply(at, change) {
    waiting.push([at, change]);
    refresh();
}

let page;

// Starts the updates. The page is not live if its data is older than ageMax. Its function show() is called after each
// update, and returns true if it has left selected text as it is.
export function start(ageMax, show = () => false) {
    page = { ageMax, show };
    lost.hidden = true;
    setInterval(refresh, 250);
}

// The page has its last content, which does not get old.
export function finish() {
    page.isFinished = true;
}

function refresh() {
    if (performance.now() - pressedAt < pressMaxMilliseconds) return;
    hasSelection = !getSelection().isCollapsed;
    for (const [at, change] of waiting.splice(0)) {
        dataAt = at;
        change();
    }
    postponed.forEach((next, before) => update(before, next));
    showStatus();
}

function showStatus() {
    const age = clock() - dataAt;
    const isLost = !page.isFinished && age > (problem ? 1500 : page.ageMax);
    const isPaused = page.show(isLost) || postponed.size > 0;
    const state = isLost || page.isFinished ? "" : isPaused ? "paused by selection" : "live";
    document.body.classList.toggle("lost", isLost);
    live.classList.toggle("on", state === "live");
    write(live, state);
    const reason = problem ?? (clock() - receivedAt < page.ageMax / 2 ? "The connection is slow." : noResponse);
    // A screen reader announces each change of the note.
    if (isLost && (lost.hidden || !lost.textContent.includes(reason))) {
        const since = `${new Date(Date.now() - age).toISOString().slice(11, 19)} UTC`;
        lost.textContent = `Not live since ${since}: ${reason} The data below is from that time.`;
    }
    if (lost.hidden === isLost) lost.hidden = !isLost;
}

// Assigning the same text would draw the page again.
export function write(element, text) {
    if (element.textContent !== text) element.textContent = text;
}
