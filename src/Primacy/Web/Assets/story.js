// Renews the timeline of an open incident, and shows when the connection is lost.
// Without JavaScript, the page reloads itself every few seconds.

const everyMilliseconds = 3000;
const live = document.getElementById("live");
const lost = document.getElementById("lost");
let heardAt = new Date();
let isOver = false;

async function renew() {
    const answer = await fetch(location.href, { signal: AbortSignal.timeout(everyMilliseconds * 2) });
    if (!answer.ok) throw new Error(answer.statusText);
    const next = new DOMParser().parseFromString(await answer.text(), "text/html");
    const [was, is] = [document.getElementById("story-page"), next.getElementById("story-page")];
    heardAt = new Date();
    // A resolved incident no longer changes; its page does not load this script.
    isOver = !next.querySelector("script[src$='story.js']");
    const focused = was.contains(document.activeElement) ? document.activeElement : null;
    // Do not replace a link that has the focus or text that is selected.
    if (was.innerHTML !== is.innerHTML && !focused && document.getSelection().isCollapsed) was.replaceWith(is);
}

async function beat() {
    try {
        await renew();
        lost.hidden = true;
        live.textContent = isOver ? "" : "live";
        live.classList.toggle("on", !isOver);
    } catch {
        lost.textContent =
            `Not live since ${heardAt.toLocaleTimeString()}: Primacy does not respond. The data below is from that time.`;
        lost.hidden = false;
        live.textContent = "";
        live.classList.remove("on");
    }
    if (!isOver) setTimeout(beat, everyMilliseconds);
}

lost.hidden = true;
beat();
