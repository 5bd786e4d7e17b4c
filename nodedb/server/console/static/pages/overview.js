// What is wrong now, and how the cluster is doing.

import { Chart, seriesOf } from "../chart.js";
import { duration, h, milliseconds, now, number, state } from "../format.js";
import { Leads } from "../leads.js";
import { condition, isMember, meters } from "../node_facts.js";
import { figure, figures, section } from "../parts.js";
import { Problems } from "../problems.js";
import { Table } from "../table.js";

const CHART_SECONDS = 900;
const RECENT_SECONDS = 30;

const columns = [
  { name: "node_id", label: "Node", node: (row, text) => h("a", { href: `/console/nodes#node-${text}` }, `Node ${text}`) },
  { name: "ready", label: "State", text: (row) => condition(row)[0], node: (row) => state(...condition(row)) },
  ...[meters.disk, meters.memory, meters.cpu, meters.connections].map(({ element, ...column }) => ({ ...column, node: element })),
  { name: "version", label: "Version" },
];

const sum = (rows, value) => rows.reduce((total, row) => total + (value(row) ?? 0), 0);
const both = (...tables) => ({ refresh: () => tables.forEach((each) => each.refresh()), fail: (message) => tables.forEach((each) => each.fail(message)) });

export function open() {
  const problems = new Problems();
  const leads = new Leads();
  const shown = {
    nodes: figure("Active nodes"),
    quorum: figure("Quorum"),
    statements: figure("Statements a second"),
    mean: figure("Mean time"),
    errors: figure("Errors a second"),
    transaction: figure("Longest transaction"),
  };
  const charts = ["statements_per_second", "latency_p99_ms"].map((name) => new Chart(name, CHART_SECONDS, "h3"));
  const table = new Table({ caption: "", columns, key: (row) => row.node_id, sort: "node_id" });
  return {
    sections: ["alerts", "health", "lock_waits", "cluster", "history_recent"],
    late: ["databases", "hottest_key", "index_advice"],
    elements: [
      problems.element,
      figures(shown),
      section("If something is slow", leads.element),
      section("Nodes", table.element),
      section("The last 15 minutes", h("div", { className: "charts" }, charts.map(({ element }) => element))),
    ],
    tables: { ...leads.tables, ...problems.tables, health: both(leads.tables.health, problems.tables.health) },
    namesSilentNodes: true,
    show: {
      ...leads.show,
      alerts: (rows) => problems.take("alerts", rows),
      lock_waits: (rows) => problems.take("lock_waits", rows),
      health(rows) {
        problems.take("health", rows);
        leads.show.health(rows);
        table.update(rows.filter(isMember));
        const longest = Math.max(...rows.map((row) => row.longest_transaction_seconds));
        shown.transaction.set(longest > 0 ? duration(longest) : "none");
      },
      cluster(rows) {
        const found = Object.fromEntries(rows.map((row) => [row.property, row.value]));
        shown.quorum.set(found.quorum === "yes" ? "yes" : state("none", "bad"));
        shown.nodes.set(`${found.nodes_active} of ${found.nodes_total}`);
      },
      history_recent(rows) {
        const series = seriesOf(rows);
        for (const chart of charts) chart.update(series);
        const last = [...series.values()].map((each) => each.at(-1)).filter((row) => now() - row.at < RECENT_SECONDS);
        const rate = sum(last, (row) => row.statements_per_second);
        shown.statements.set(last.length ? number(rate) : "");
        shown.errors.set(last.length ? number(sum(last, (row) => row.errors_per_second)) : "");
        shown.mean.set(rate ? milliseconds(sum(last, (row) => row.latency_mean_ms * row.statements_per_second) / rate) : "");
      },
    },
  };
}
