// What has happened in the cluster.

import { state } from "../format.js";
import { choice, momentColumn } from "../parts.js";
import { Table } from "../table.js";

export function open() {
  const table = new Table({
    caption: "The newest 500 of all nodes, in this browser's time: SHOW EVENTS",
    columns: [
      momentColumn("at", "Time"),
      { name: "severity", label: "Severity", node: (row, text) => state(text) },
      { name: "node_id", label: "Node" },
      { name: "kind", label: "What" },
      { name: "subject", label: "Of" },
      { name: "message", label: "Message", className: "wide" },
    ],
    key: (row) => `${row.at} ${row.node_id} ${row.kind} ${row.subject}`,
    sort: "-at",
    empty: "Nothing of the kind has happened.",
    filter: true,
  });
  let [events, wanted] = [[], "all"];
  const show = () => table.update(events.filter((row) => wanted === "all" || row.severity !== "info"));
  const choose = (value) => {
    wanted = value;
    show();
  };
  return {
    sections: ["events"],
    controls: choice("severity", "Show", [["all", "All"], ["grave", "Warnings and errors"]], wanted, choose),
    elements: [table.element],
    tables: { events: table },
    show: {
      events(rows) {
        events = rows;
        show();
      },
    },
  };
}
