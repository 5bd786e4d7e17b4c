// The table of backups and restores that run, and of those that the cluster runs by itself.

import { bytes, h, percent, state } from "./format.js";
import { bar, momentColumn } from "./parts.js";
import { Table } from "./table.js";

const columns = [
  { name: "kind", label: "Job" },
  { name: "status", label: "Status", node: (row, text) => state(text) },
  { name: "description", label: "What", className: "wide" },
  {
    name: "progress",
    label: "Progress",
    text: (row) => [row.progress === null ? "" : percent(row.progress * 100), row.bytes ? bytes(row.bytes) : ""].filter(Boolean).join(", "),
    node: (row, text) => (row.progress === null ? text : bar(text, row.progress)),
  },
  { name: "node_id", label: "Node" },
  momentColumn("succeeded_at", "Last success"),
  momentColumn("next_at", "Next"),
  {
    name: "error",
    label: "Error",
    className: "wide",
    text: (row) => (row.error ? `${row.error}${row.failures > 1 ? ` (${row.failures} times in a row)` : ""}` : ""),
    node: (row, text) => h("span", { className: "bad" }, text),
  },
];

export function jobTable() {
  return new Table({
    caption: "Backups, the log's archive, pruning and restores: SHOW BACKUP JOBS",
    columns,
    key: (row) => (row.scheduled ? row.kind : `${row.kind} ${row.node_id} ${row.started_at} ${row.description}`),
    empty: "No backup or restore runs, and none is scheduled.",
  });
}
