// Computes the text and colour that Grafana's own library, @grafana/data, gives to the panels of a dashboard.
// Usage: NODE_PATH=$(eng/install/grafana)/node_modules node eng/testing/panels.cjs
// Each line of input is a request, {"prometheus": URL, "dashboard": FILE, "title": PANEL}. Each line of output has the
// rows of that panel: [[{"text", "color", "links"}, ...], ...].
const fs = require("node:fs");
const readline = require("node:readline");
const grafana = require("@grafana/data");

// The library looks at these two objects of a browser.
globalThis.window = {};
globalThis.navigator ??= { language: "en-US", languages: ["en-US"] };

const theme = grafana.createTheme();
const toHex = color => grafana.colorManipulator.asHexString(theme.visualization.getColorByName(color)).toLowerCase();
const colorNames = new Map(
    ["red", "orange", "green", "blue", "purple", "text"].map(name => [toHex(name), name])
).set("#8e8e8e", "grey");

// Grafana's server fills these two registries with the library's transformations and options.
grafana.standardTransformersRegistry.setInit(() =>
    [...new Set(Object.values(grafana.standardTransformers))].map(one => ({ ...one, transformation: async () => one }))
);
const fieldConfigRegistry = new grafana.FieldConfigOptionsRegistry(() =>
    ["color", "decimals", "links", "mappings", "noValue", "thresholds", "unit"].map(id => ({
        id,
        name: id,
        path: id,
        process: grafana.identityOverrideProcessor,
        shouldApply: () => true,
    }))
);

async function query(prometheus, expression) {
    const body = new URLSearchParams({ query: expression.replaceAll("$cluster", ".+") });
    const answer = await (await fetch(new URL("api/v1/query", prometheus), { method: "POST", body })).json();
    if (answer.status !== "success") throw new Error(answer.error);
    return answer.data.result;
}

// As Grafana's data source does, the format "table" gives a column to each label. Otherwise each series is a frame.
function toFrames(target, result) {
    const time = series => ({ name: "Time", type: "time", values: series.map(one => one.value[0] * 1000) });
    const value = series => ({ name: "Value", type: "number", values: series.map(one => Number(one.value[1])) });
    if (target.format === "table" && result.length > 0) {
        const labels = [...new Set(result.flatMap(one => Object.keys(one.metric)))].sort();
        const columns = labels.map(name => ({ name, type: "string", values: result.map(one => one.metric[name] ?? "") }));
        return [grafana.createDataFrame({ fields: [time(result), ...columns, value(result)] })];
    }
    return result.map(one => {
        const displayNameFromDS = target.legendFormat.replace(/{{(\w+)}}/g, (_, name) => one.metric[name] ?? "").trim();
        const fields = [time([one]), { ...value([one]), config: { displayNameFromDS } }];
        return grafana.createDataFrame({ refId: target.refId, fields });
    });
}

function toCell(display, links = []) {
    const color = colorNames.get(toHex(display.color)) ?? display.color;
    return { text: grafana.formattedValueToString(display), color, links };
}

async function draw({ prometheus, dashboard: file, title }) {
    const dashboard = JSON.parse(fs.readFileSync(file, "utf8"));
    const panel = dashboard.panels.find(one => one.title === title);
    const variables = new Map(dashboard.templating.list.map(one => [one.name, one.current.value]));
    const [target] = panel.targets;
    const queried = toFrames(target, await query(prometheus, target.expr));
    const transformed = await new Promise((next, error) =>
        grafana.transformDataFrame(panel.transformations ?? [], queried).subscribe({ next, error })
    );
    const options = { fieldConfig: panel.fieldConfig, fieldConfigRegistry, theme, replaceVariables: text => text };
    const data = grafana.applyFieldOverrides({ ...options, data: transformed });
    if (panel.type !== "table") {
        const reduceOptions = panel.options.reduceOptions ?? { calcs: ["last"] };
        const values = grafana.getFieldDisplayValues({ ...options, data, reduceOptions });
        return values.map(({ display }) => [{ text: display.title ?? "", color: "text", links: [] }, toCell(display)]);
    }
    if (data.length === 0) return [[{ text: panel.fieldConfig.defaults.noValue, color: "text", links: [] }]];
    const expand = (url, value) =>
        url.replace("${__value.raw}", value).replace(/\${(\w+):raw}/g, (_, name) => variables.get(name));
    return Array.from({ length: data[0].length }, (_, row) =>
        data[0].fields.map(({ display, values, config }) =>
            toCell(display(values[row]), config.links?.map(link => expand(link.url, values[row])))
        )
    );
}

(async () => {
    for await (const line of readline.createInterface({ input: process.stdin }))
        console.log(JSON.stringify(await draw(JSON.parse(line))));
})();
