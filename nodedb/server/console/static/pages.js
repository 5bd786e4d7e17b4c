// The pages by their paths; each is a file in pages/, fetched when it is first shown.
//
// Its `open({ visitor, database, parameters, go })` returns, or promises, `elements`, the `sections` that it follows
// (nodedb/server/console/sections.py) and the `late` ones that it does not wait for, and `show[section](rows)`.
// `tables[section]` says itself that its section failed. It may have `controls` for beside the title,
// `tick(figures)` for each second, `close()`, and `namesSilentNodes` if it needs no warning of them.

export const pages = {
  overview: { title: "Overview", group: "Health", needs: "is_monitor" },
  alerts: { title: "Alerts", group: "Health", needs: "is_monitor" },
  events: { title: "Events", group: "Health", needs: "is_monitor" },
  history: { title: "History", group: "Health", needs: "is_monitor" },
  nodes: { title: "Nodes", group: "Health", needs: "is_monitor" },
  groups: { title: "Groups", group: "Health", needs: "is_monitor" },
  sessions: { title: "Sessions", group: "Work" },
  locks: { title: "Locks", group: "Work" },
  keys: { title: "Hot keys", group: "Work" },
  tenants: { title: "Tenants", group: "Work" },
  statements: { title: "Statements", group: "Work" },
  slow: { title: "Slow queries", group: "Work" },
  query: { title: "Query", group: "Work" },
  databases: { title: "Databases", group: "Data" },
  tables: { title: "Tables", group: "Data" },
  indexes: { title: "Indexes", group: "Data" },
  backups: { title: "Backups", group: "Data", needs: "is_monitor" },
  jobs: { title: "Jobs", group: "Data", needs: "is_monitor" },
  settings: { title: "Settings", group: "Setup" },
  join: { title: "Join", group: "Setup", needs: "is_superuser" },
};

export const pathOf = (name) => `/console/${name === "overview" ? "" : name}`;
