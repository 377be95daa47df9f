// Applies the event stream to the overview or a cluster's page, and updates the ages on it.

import { apply, clock, dataAt, isSelected, pause, request, restart, start, update, write } from "./live.js";

const ageMaxMilliseconds = 5000;
const delayMaxMilliseconds = 2000;
const main = document.querySelector("[data-live]");
const news = document.getElementById("news");
const search = document.getElementById("search");

// The server's clock when it made the data. Ages are based on it, because the client's clock may differ.
let serverTime = Number(main.dataset.now);
let title = document.title;

const now = () => serverTime + (clock() - dataAt);

// The same format as on the server.
function elapsed(milliseconds) {
    const seconds = Math.max(0, milliseconds) / 1000;
    if (seconds < 10) return `${seconds.toFixed(1)} s`;
    if (seconds < 120) return `${seconds.toFixed(0)} s`;
    if (seconds < 7200) return `${(seconds / 60).toFixed(0)} min`;
    return `${(seconds / 3600).toFixed(0)} h`;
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

// The first event of a stream contains the whole page, possibly for another search than before.
function change(message, isFirst) {
    serverTime = message.now;
    if (!message.regions) return;
    const before = new Map([...verdicts()].map(([cluster, card]) => [cluster, card.dataset.verdict]));
    message.regions.forEach(take);
    title = message.title;
    announce(before, isFirst);
}

function count(isLost) {
    let isPaused = false;
    document.title = isLost ? "(?) Primacy" : title;
    for (const age of document.querySelectorAll("[data-at]")) {
        if (age.textContent && isSelected(age)) isPaused = true;
        else write(age, elapsed(now() - Number(age.dataset.at)));
    }
    for (const card of document.querySelectorAll("[data-looked]:not([data-looked=''])"))
        card.classList.toggle("old", now() - Number(card.dataset.looked) > Number(card.dataset.oldAfter));
    return isPaused;
}

let stream;
let isSlow = false;

// Reads one stream until it ends. If events queue up on their way, a new stream skips them.
function read() {
    const url = new URL(main.dataset.live, location.href);
    if (isSlow) url.searchParams.set("slow", "1");
    let [openedAt, firstAt, rest] = [clock(), null, ""];
    stream = new AbortController();
    return request(url, text => {
        const lines = (rest + text).split("\n");
        rest = lines.pop();
        for (const line of lines.filter(one => one.startsWith("data:"))) {
            const message = JSON.parse(line.slice("data:".length));
            // Over days, the server's clock may run ahead, which would hide a delay.
            openedAt = Math.min(openedAt, clock() - message.elapsed);
            const [at, isFirst] = [openedAt + message.elapsed, firstAt === null];
            firstAt ??= clock();
            apply(at, () => change(message, isFirst));
            // Events that have waited behind the first one would do so in a new stream, too.
            if (at > firstAt && clock() - at > delayMaxMilliseconds) {
                // A link that has kept up for a minute was only interrupted.
                isSlow = message.elapsed < 60_000;
                stream.abort(restart);
            }
        }
    }, stream);
}

async function follow() {
    for (;;) {
        await read();
        if (stream.signal.reason !== restart) await pause(1000);
    }
}

start(ageMaxMilliseconds, count);
follow();

// Filters the overview while the user types. The address is the same as that of the form.
let typing;
search?.addEventListener("input", () => {
    clearTimeout(typing);
    typing = setTimeout(() => {
        const query = search.value.trim() === "" ? "" : `?${new URLSearchParams({ q: search.value.trim() })}`;
        history.replaceState(null, "", `/${query}`);
        main.dataset.live = `/events${query}`;
        stream.abort(restart);
    }, 150);
});
