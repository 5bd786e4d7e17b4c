// The alerts that hold now, and what went wrong before.

import { momentColumn, section } from "../parts.js";
import { Problems } from "../problems.js";
import { Table } from "../table.js";

export function open() {
  const problems = new Problems();
  const past = new Table({
    caption: "Warnings and errors among the events",
    columns: [
      momentColumn("at", "Time"),
      { name: "node_id", label: "Node" },
      { name: "kind", label: "What" },
      { name: "subject", label: "Of" },
      { name: "message", label: "Message", className: "wide" },
    ],
    key: (row) => `${row.at} ${row.node_id} ${row.kind} ${row.subject}`,
    sort: "-at",
    empty: "Nothing has gone wrong lately.",
  });
  return {
    sections: ["alerts", "health", "lock_waits", "events"],
    elements: [problems.element, section("Earlier", past.element)],
    namesSilentNodes: true,
    tables: { ...problems.tables, events: past },
    show: {
      alerts: (rows) => problems.take("alerts", rows),
      health: (rows) => problems.take("health", rows),
      lock_waits: (rows) => problems.take("lock_waits", rows),
      events: (rows) => past.update(rows.filter((row) => row.severity !== "info")),
    },
  };
}
