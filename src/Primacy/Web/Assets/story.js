// Renews the page of an open incident until it shows the incident's end.

import { apply, clock, dataAt, doubt, finish, pause, request, start, update } from "./live.js";

const everyMilliseconds = 3000;
const ageMaxMilliseconds = 10_000;

// Returns true if the incident is over.
async function renew() {
    const at = clock();
    let html = "";
    if (!await request(location.href, text => { html += text; })) return false;
    const next = new DOMParser().parseFromString(html, "text/html");
    const content = next.getElementById("story-page");
    // A proxy may respond with a page of its own.
    if (!content) return false;
    // A resolved incident no longer changes; its page does not load this script.
    const isOver = !next.querySelector("script[src$='story.js']");
    const isOutdated = content.querySelector("#outdated") !== null;
    if (isOutdated) doubt("Primacy cannot write its journal.");
    apply(isOutdated ? dataAt : at, () => {
        update(document.getElementById("story-page"), content);
        if (isOver) finish();
    });
    return isOver;
}

async function follow() {
    while (!await renew()) await pause(everyMilliseconds);
}

start(ageMaxMilliseconds);
follow();
