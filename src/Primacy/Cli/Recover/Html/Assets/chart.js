// Draws the lost commits over time, coloured by fate.

/** @param {Chart} chart @param {(fate: string) => void} showFate */
function drawChart(chart, showFate) {
    const legend = fatesIn(chart.totals).map(fate =>
        button(`link.${fate}`, () => showFate(fate), describeFate(chart.totals, fate)));
    return [...(chart.first ? [drawBars(chart), drawAxis(chart)] : []), element("figcaption", legend)];
}

/** @param {Chart} chart */
function drawBars(chart) {
    const highest = Math.max(...chart.bars.map(bar => Object.values(bar).reduce((sum, part) => sum + part, 0)));
    const bars = element("div.bars", chart.bars.map(bar => drawBar(bar, highest)));
    return Object.assign(bars, { role: "img", ariaLabel: "Lost transactions over time" });
}

/** @param {Record<string, number>} counts @param {number} highest */
function drawBar(counts, highest) {
    const parts = fatesIn(counts).map(fate => {
        const part = element(`div.${fate}`);
        part.style.height = `${(100 * counts[fate]) / highest}%`;
        return part;
    });
    const title = fatesIn(counts).map(fate => describeFate(counts, fate)).join(", ");
    return Object.assign(element("div", parts), { title });
}

/** @param {Chart} chart */
function drawAxis({ first, last }) {
    return element("div.axis", [first, last].map(time => element("span", utc(time))));
}

/** @param {Record<string, number>} counts */
function fatesIn(counts) {
    return Object.keys(fates).filter(fate => counts[fate] > 0);
}

/** @param {Record<string, number>} counts @param {string} fate */
function describeFate(counts, fate) {
    return `${number(counts[fate])} ${fates[fate].label.toLowerCase()}`;
}
