// Connects the filters, the list, the details and the keys.

const view = {
    showsCases: cases.length > 0,
    /** @type {Item[]} A decided case stays listed until a filter changes, so that the list does not jump. */
    items: [],
    /** @type {Item | undefined} */
    current: undefined,
};

/** @param {boolean} showsCases @param {string} state */
function showTab(showsCases, state = "") {
    view.showsCases = showsCases;
    const states = showsCases
        ? [["", "All cases"], ["open", "Open"], ["decided", "Decided"]]
        : [["", "All fates"], ...fatesIn(report.chart.totals).map(fate => [fate, fates[fate].label])];
    fill(byId("state"), states.map(([value, label]) => new Option(label, value, false, value === state)));
    applyFilters();
}

/** @param {Item} item */
function matches(item) {
    const table = byId("table").value;
    return (!table || tablesOf(item).includes(table)) && isFound(item);
}

/** @param {Item} item */
function stateOf(item) {
    if (!isCase(item)) return item.fate;
    return isDecided(item) ? "decided" : "open";
}

function isFiltered() {
    return search.patterns.length > 0 || byId("table").value !== "";
}

function clearFilters() {
    byId("search").value = byId("table").value = "";
    setSearch("");
}

function applyFilters() {
    const [foundCases, foundTransactions] = [cases.filter(matches), transactions.filter(matches)];
    const state = byId("state").value;
    view.items = (view.showsCases ? foundCases : foundTransactions).filter(one => !state || stateOf(one) === state);
    drawTab("show-cases", "Cases to decide", foundCases, cases, view.showsCases);
    drawTab("show-transactions", "All transactions", foundTransactions, transactions, !view.showsCases);
    fill(byId("found"),
        state && `${number(view.items.length)} shown. `,
        !search.isExact && view.items.length > 0 && "No exact match. These contain your words.");
    byId("list").replaceChildren();
    select(view.items[0]);
}

/** @param {string} id @param {string} label @param {Item[]} found @param {Item[]} all @param {boolean} isShown */
function drawTab(id, label, found, all, isShown) {
    const amount = isFiltered() ? `${number(found.length)} of ${number(all.length)}` : number(all.length);
    fill(byId(id), `${label} (${amount})`).ariaPressed = `${isShown}`;
}

/** @param {Item | undefined} item */
function select(item) {
    view.current = item;
    const focused = document.activeElement;
    drawList();
    fill(byId("detail"), item ? drawDetail(item) : drawNoMatch());
    fill(byId("schema"), view.showsCases && !isFiltered() && drawSchema(openItem, redraw));
    drawProgress();
    if (!focused.isConnected) (byId(focused.id) ?? byId("detail")).focus({ preventScroll: true });
}

function redraw() {
    select(view.current);
}

/** Draws only the page of the current item, so that a long list costs no more than a short one. */
function drawList() {
    const list = byId("list");
    const start = Math.floor(Math.max(0, view.items.indexOf(view.current)) / pageSize) * pageSize;
    const end = start + pageSize;
    const turn = (index, label) => index in view.items && element("li", button("link", () => moveTo(index), label));
    const scrolled = list.scrollTop;
    fill(list,
        turn(start - 1, `Show earlier (${number(start)})`),
        view.items.slice(start, end).map((item, index) => drawListItem(item, start + index)),
        turn(end, `Show later (${number(view.items.length - end)})`));
    const current = list.querySelector("[aria-current=true]");
    if (!current) return;
    const lowest = current.offsetTop + current.offsetHeight - list.clientHeight;
    list.scrollTop = Math.min(current.offsetTop, Math.max(scrolled, lowest));
}

/** @param {Item} item @param {number} index */
function drawListItem(item, index) {
    const isCurrent = item === view.current;
    const entry = button("entry", () => moveTo(index), drawEntry(item));
    return element("li", Object.assign(entry, { ariaCurrent: `${isCurrent}`, tabIndex: isCurrent ? 0 : -1 }));
}

/** @param {Item} item */
function drawDetail(item) {
    const index = view.items.indexOf(item);
    const drawStep = (id, label, target) =>
        Object.assign(button("plain", () => moveTo(target), label), { id, disabled: !(target in view.items) });
    const header = element("header",
        element("h2", marked(titleOf(item))),
        element("span.more", `${number(index + 1)} of ${number(view.items.length)}`),
        drawStep("previous", "Previous", index - 1),
        drawStep("next", "Next", index + 1));
    if (!isCase(item)) return [header, ...drawTransaction(item, openItem)];
    const decide = code => {
        choose([item], code);
        redraw();
    };
    return [header, ...drawCase(item, openItem, decide)];
}

function drawNoMatch() {
    const others = transactions.filter(matches).length;
    return element("div.empty",
        element("p", view.showsCases && others > 0 ? "No case matches." : "No transaction in this report matches."),
        others > 0 && button("plain", () => showTab(false), `Show ${count(others, "transaction")}`),
        others === 0 && search.isWhole && element("p", "A whole address or number matches only itself."),
        others === 0 && element("p", element("b", "That does not prove that nothing was lost. "),
            "Search for the customer's ID, too, because this file lacks:"),
        others === 0 && element("ul.more", listBlindSpots().map(text => element("li", text))));
}

function drawProgress() {
    const isUnsaved = hasUnsavedChoices();
    fill(byId("progress"),
        element("b", `${number(cases.filter(isDecided).length)} of ${number(cases.length)} decided`),
        isUnsaved && ", not saved yet");
    byId("undo").hidden = steps.length === 0;
    byId("save").disabled = chosen.size === 0 && !isUnsaved;
    const open = openCases().length;
    fill(byId("decide-group"), isFiltered() ? `Decide these ${number(open)} at once` : "Decide a group");
    byId("decide-group").hidden = open < 2;
}

function openCases() {
    return view.items.filter(isCase).filter(one => !isDecided(one) && !one.column && one.choices.length > 0);
}

/** One answer for all tables is rarely right, and a wrong one discards real work. */
function decideGroup() {
    if (isFiltered()) return askAboutGroup(openCases(), redraw);
    const tables = openCases().flatMap(tablesOf).filter(Boolean);
    const options = [...new Set(tables)].sort().map(table => {
        const filter = () => {
            byId("dialog").close();
            byId("table").value = table;
            applyFilters();
            decideGroup();
        };
        const open = tables.filter(one => one === table).length;
        return button("option", filter, element("b", table), element("small", count(open, "open case")));
    });
    showDialog("Choose a table, or search for a value first", element("div.options", options));
}

/** @param {number} index */
function moveTo(index) {
    select(view.items[index] ?? view.current);
    byId("detail").querySelector(".options")?.scrollIntoView({ block: "nearest" });
    byId("detail").firstElementChild.scrollIntoView({ block: "nearest" });
}

/** @param {number} distance */
function moveBy(distance) {
    moveTo(view.items.indexOf(view.current) + distance);
}

/** @param {Item} item */
function openItem(item) {
    if (!matches(item)) clearFilters();
    if (!view.items.includes(item)) showTab(isCase(item));
    moveTo(view.items.indexOf(item));
}

/**
 * Chooses only what the reader can see, and otherwise shows it. The case stays, so that a number which was meant for
 * the search field decides no others.
 * @param {number} index
 */
function chooseByKey(index) {
    const option = byId("detail").querySelectorAll(".option")[index];
    if (!option) return;
    const { top, bottom } = option.getBoundingClientRect();
    const end = Math.min(innerHeight, byId("saving").getBoundingClientRect().top);
    if (top < -1 || bottom > end + 1) return option.scrollIntoView({ block: "nearest" });
    choose([view.current], view.current.choices[index].code);
    redraw();
}

const shortcuts = {
    "j": () => moveBy(1),
    "k": () => moveBy(-1),
    "u": () => steps.length > 0 && openItem(undoStep()),
    "s": () => byId("save").click(),
    "/": () => byId("search").select(),
};

/** @param {KeyboardEvent} event */
function handleKey(event) {
    if (event.ctrlKey || event.metaKey || event.altKey || event.isComposing || byId("dialog").open) return;
    if (event.target instanceof HTMLSelectElement) return;
    if (event.target === byId("search")) {
        if (event.key === "Enter") byId("detail").focus({ preventScroll: true });
    } else if (event.key in shortcuts) {
        event.preventDefault();
        shortcuts[event.key]();
    } else if (/^[1-9]$/.test(event.key) && !event.repeat) {
        // A key that is held down would decide a case that it has only just brought into view.
        event.preventDefault();
        chooseByKey(Number(event.key) - 1);
    }
}

function listen() {
    byId("search").addEventListener("input", () => {
        setSearch(byId("search").value);
        applyFilters();
    });
    byId("table").addEventListener("change", applyFilters);
    byId("state").addEventListener("change", applyFilters);
    byId("show-cases").addEventListener("click", () => showTab(true));
    byId("show-transactions").addEventListener("click", () => showTab(false));
    byId("decide-group").addEventListener("click", decideGroup);
    byId("undo").addEventListener("click", shortcuts.u);
    byId("save").addEventListener("click", () => {
        saveDecisions();
        drawProgress();
    });
    byId("load").addEventListener("click", () => byId("file").click());
    byId("file").addEventListener("change", async () => {
        const text = await byId("file").files[0].text();
        byId("file").value = "";
        loadDecisions(text);
        redraw();
    });
    addEventListener("keydown", handleKey);
    addEventListener("beforeunload", event => {
        if (hasUnsavedChoices()) event.preventDefault();
    });
}

function start() {
    const tables = [...new Set([...transactions, ...cases].flatMap(tablesOf))].filter(Boolean).sort();
    fill(byId("table"), new Option("All tables", ""), tables.map(table => new Option(visible(table), table)));
    fill(byId("chart"), drawChart(report.chart, fate => {
        clearFilters();
        showTab(false, fate);
    }));
    byId("show-cases").hidden = byId("saving").hidden = cases.length === 0;
    byId("review").hidden = transactions.length + cases.length === 0;
    byId("unstarted").hidden = true;
    listen();
    showTab(view.showsCases);
}

start();
