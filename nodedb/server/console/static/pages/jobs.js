// Work that runs beside the clients': backups, builds of indexes, schedules.

import { duration, moment, number, state } from "../format.js";
import { jobTable } from "../job_table.js";
import { bar, momentColumn, section, statementColumn } from "../parts.js";
import { Table } from "../table.js";

export function open() {
  const builds = new Table({
    caption: "pg_stat_progress_create_index",
    columns: [
      { name: "pid", label: "Session" },
      { name: "datname", label: "Database" },
      { name: "relation", label: "Table" },
      { name: "command", label: "Command" },
      { name: "phase", label: "Phase" },
      {
        name: "tuples_done",
        label: "Rows",
        text: (row) => `${number(row.tuples_done)}${row.tuples_total ? ` of ${number(row.tuples_total)}` : ""}`,
        node: (row, text) => (row.tuples_total ? bar(text, row.tuples_done / row.tuples_total) : text),
      },
      { name: "current_locker_pid", label: "Waits for session", text: (row) => String(row.current_locker_pid || "") },
    ],
    key: (row) => row.pid,
    empty: "No index is being built.",
  });
  const schedules = new Table({
    caption: "Of all databases; only its owner sees a schedule's statement",
    columns: [
      { name: "name", label: "Name", className: "name" },
      { name: "database", label: "Database" },
      { name: "cron", label: "When", className: "moment" },
      { name: "last_status", label: "Last run", node: (row, text) => state(text) },
      { ...momentColumn("next_run", "Next run"), text: (row) => moment(row.next_run) || "paused" },
      { name: "owner", label: "Owner" },
      statementColumn("command"),
    ],
    key: (row) => `${row.database} ${row.name}`,
    sort: "name",
    empty: "There are no schedules.",
  });
  const runs = new Table({
    caption: "The last 20 of each schedule",
    columns: [
      momentColumn("started_at", "Began"),
      { name: "name", label: "Schedule", className: "name" },
      { name: "status", label: "Status", node: (row, text) => state(text) },
      { name: "ended_at", label: "Took", isNumber: true, isFixed: true, text: (row) => (row.ended_at && row.started_at ? duration(row.ended_at - row.started_at) : "") },
      { name: "node_id", label: "Node" },
      { name: "message", label: "Message", className: "wide" },
    ],
    key: (row) => `${row.database} ${row.name} ${row.run_id}`,
    sort: "-started_at",
    empty: "No schedule has run yet.",
    step: 20,
  });
  const tables = { backup_jobs: jobTable(), index_builds: builds, schedules, schedule_runs: runs };
  return {
    sections: ["backup_jobs", "index_builds", "schedules", "schedule_runs"],
    elements: [
      section("Backup and restore", tables.backup_jobs.element),
      section("Builds of indexes", builds.element),
      section("Schedules", schedules.element),
      section("Runs of schedules", runs.element),
    ],
    tables,
    show: Object.fromEntries(Object.entries(tables).map(([name, table]) => [name, (rows) => table.update(rows)])),
  };
}
