// The table of statements, summed over the cluster, with the plan of each.

import { tell } from "./dialog.js";
import { h, milliseconds } from "./format.js";
import { button, pairColumn, statementColumn } from "./parts.js";
import { planTree } from "./plan_tree.js";
import { get } from "./server.js";
import { Table } from "./table.js";

const hasPlan = /^[\s(]*(\/\*|--|select|insert|update|delete|merge|with|values|table)/i;

function planButton(row) {
  const content = async () => [h("pre", { tabIndex: 0 }, row.query), planTree((await get(`plan/${row.queryid}`)).tree)];
  return button("Plan", `Plan of ${row.query.slice(0, 60)}`, () => tell("Plan", content()));
}

const time = (name, label) => ({ name, label, isNumber: true, text: (row) => milliseconds(row[name]) });

const columns = [
  statementColumn("query"),
  { name: "calls", label: "Count", isNumber: true },
  time("mean_ms", "Mean"),
  time("p99_ms", "99 % within"),
  time("max_ms", "Longest"),
  time("total_ms", "Together"),
  { name: "rows", label: "Rows", isNumber: true },
  { name: "mean_round_trips", label: "Round trips", isNumber: true },
  pairColumn("usename", "datname", "User"),
  { name: "plan", label: "Plan", isFixed: true, text: (row) => (row.queryid && hasPlan.test(row.query) ? row.queryid : ""), node: planButton },
];

// Others' statements have no number.
const key = (row) => `${row.usename} ${row.datname} ${row.queryid ?? `${row.calls} ${row.total_ms}`}`;

export const statementTable = (options) => new Table({ columns, key, ...options });
