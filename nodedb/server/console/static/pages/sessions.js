// Who is connected, and what runs.

import { since } from "../format.js";
import { ageColumn, pairColumn, sessionActions, statementColumn } from "../parts.js";
import { Table } from "../table.js";

export function open({ visitor }) {
  const table = new Table({
    caption: "Sessions of all nodes: pg_stat_activity",
    columns: [
      { name: "pid", label: "Session" },
      pairColumn("usename", "datname", "User"),
      { name: "application_name", label: "Application" },
      { name: "host", label: "From" },
      pairColumn("state", "wait", "State", (row) => (row.wait === "Client / ClientRead" ? "" : row.wait)),
      ageColumn("xact_start", "Transaction"),
      { ...ageColumn("running_since", "Runs for"), text: (row) => (row.state === "active" ? since(row.running_since) : "") },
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
