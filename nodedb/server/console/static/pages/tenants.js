// The tenants of sharded tables that get the most statements.

import { h } from "../format.js";
import { code, databaseChoice, remedies } from "../parts.js";
import { Table } from "../table.js";

const count = (name, label) => ({ name, label, isNumber: true });

const columns = [
  {
    name: "tenant",
    label: "Tenant",
    className: "wide",
    text: (row) => row.tenant ?? "hidden",
    node: (row, text) => (row.tenant === null ? h("span", { className: "note" }, text) : code(text)),
  },
  { name: "database", label: "Database", className: "name" },
  count("statements_per_second", "Statements/s"),
  count("vshard_id", "Vshard"),
  count("group_id", "Group"),
  count("node_id", "Node"),
];

export function open(context) {
  const seesAll = context.visitor.is_superuser;
  const rule = seesAll ? "" : " A tenant is named if it is in the chosen database, and you may read it in every row of its table.";
  const table = new Table({
    caption: `The busiest first, estimated over the last half minute: nodedb_internal.busy_tenants.${rule}`,
    columns,
    key: (row) => row.place,
    empty: "No statement has lately named a tenant of a table with distribute_by. Only clusters count them.",
    filter: true,
    step: 15,
  });
  return {
    sections: ["busy_tenants"],
    controls: seesAll ? null : databaseChoice(context),
    elements: [
      table.element,
      remedies(
        "Busy tenants share a group: the rebalancer separates them, unless they share a vshard. EXPLAIN REBALANCE gives its reasons.",
        "One tenant fills a core: make its statements cheaper. More nodes do not help, because one process leads a tenant.",
      ),
    ],
    tables: { busy_tenants: table },
    show: { busy_tenants: (rows) => table.update(rows.map((row, place) => ({ ...row, place }))) },
  };
}
