// One statement: the indexes that would help it, what a call costs, and the plans that it has used.

import { bytes, h, milliseconds, moment, number, plural } from "./format.js";
import { fields } from "./parts.js";
import { planTree } from "./plan_tree.js";
import { get } from "./server.js";
import { rowsOf } from "./table.js";

function adviceOf({ advice, datname }) {
  if (advice.length === 0) return [];
  const gain = Math.round(advice[0].cost_before / Math.max(advice[0].cost_after, 0.01));
  return [
    h("h3", {}, advice.length === 1 ? "An index would help" : "These indexes would help"),
    h("pre", { className: "advice", tabIndex: 0 }, advice.map(({ command }) => `${command};`).join("\n")),
    h("p", { className: "note" }, `The planner expects the statement to become about ${number(gain)} times cheaper. Run this in the database ${datname}, as the table's owner. Every index slows writes a little.`),
  ];
}

function costsOf(row) {
  const pairs = [
    ["Mean", milliseconds(row.mean_ms)],
    ["Half within", milliseconds(row.p50_ms)],
    ["99 % within", milliseconds(row.p99_ms)],
    ["Longest", milliseconds(row.max_ms)],
    ["CPU", milliseconds(row.cpu_ms / row.calls)],
    ["Lock waits", milliseconds(row.lock_wait_ms / row.calls)],
    ["Waits for disk reads", milliseconds(row.disk_wait_ms / row.calls)],
    ["Read from disk", bytes(row.disk_read_bytes / row.calls)],
    ["Rows read", number(row.rows_read / row.calls)],
    ["Rows returned or written", number(row.rows / row.calls)],
    ["Round trips", row.mean_round_trips === null ? null : number(row.mean_round_trips)],
    ["Retries, all calls", number(row.retries)],
  ];
  return [h("h3", {}, `Per call, over ${plural(row.calls, "call")}`), fields(pairs)];
}

async function plansOf({ statement_id, usename, datname }) {
  const plans = rowsOf(await get(`plans/${statement_id}`)).filter((plan) => plan.usename === usename && plan.datname === datname);
  if (plans.length === 0) return [h("p", { className: "note" }, "No plan is recorded for this statement.")];
  plans.sort((a, b) => b.is_latest - a.is_latest || b.first_used_at - a.first_used_at);
  return plans.flatMap((plan) => [h("h3", {}, `${plan.is_latest ? "Latest" : "Earlier"} plan, first used ${moment(plan.first_used_at)}`), planTree(JSON.parse(plan.tree))]);
}

/** Returns the elements for a row of the table of statements. */
export async function statementDetail(row) {
  return [h("pre", { tabIndex: 0 }, row.query), ...adviceOf(row), ...costsOf(row), ...(await plansOf(row))];
}
