// Who is connected, and what runs.

import { ageColumn, sessionActions, statementColumn } from "../parts.js";
import { Table } from "../table.js";

export function open({ visitor }) {
  const table = new Table({
    caption: "Sessions of all nodes: pg_stat_activity",
    columns: [
      { name: "pid", label: "Session" },
      { name: "usename", label: "User" },
      { name: "datname", label: "Database" },
      { name: "application_name", label: "Application" },
      { name: "host", label: "From" },
      { name: "state", label: "State" },
      { name: "wait", label: "Waits for", text: (row) => (row.wait === "Client / ClientRead" ? "its client" : (row.wait ?? "")) },
      ageColumn("xact_start", "Transaction"),
      ageColumn("running_since", "Runs for"),
      statementColumn("query"),
      sessionActions(visitor),
    ],
    key: (row) => row.pid,
    sort: "running_since",
    empty: "Nobody is connected.",
    filter: true,
  });
  return { sections: ["sessions"], elements: [table.element], tables: { sessions: table }, show: { sessions: (rows) => table.update(rows) } };
}
