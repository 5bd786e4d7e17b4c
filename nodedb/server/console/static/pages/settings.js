// Settings of the cluster, and those that sessions begin with.

import { h } from "../format.js";
import { section } from "../parts.js";
import { Table } from "../table.js";

export function open() {
  const changed = (value, usual) => (text) => (value === usual ? text : h("strong", {}, text));
  const ofCluster = new Table({
    caption: "Settings of the cluster: ALTER CLUSTER SET",
    columns: [
      { name: "name", label: "Name" },
      { name: "value", label: "Value", node: (row, text) => changed(row.value, row.default_value)(text) },
      { name: "default_value", label: "Default" },
      { name: "node_id", label: "Only node" },
      { name: "fixed", label: "Fixed", text: (row) => (row.fixed ? "at bootstrap" : "") },
      { name: "description", label: "Meaning", className: "wide" },
    ],
    key: (row) => `${row.name} ${row.node_id}`,
    sort: "name",
  });
  const ofSessions = new Table({
    caption: "Settings of a new session: SET, ALTER ROLE SET",
    columns: [
      { name: "name", label: "Name" },
      { name: "setting", label: "Value", node: (row, text) => changed(row.setting, row.default_value)(text) },
      { name: "unit", label: "Unit" },
      { name: "default_value", label: "Default" },
      { name: "short_desc", label: "Meaning", className: "wide" },
    ],
    key: (row) => row.name,
    sort: "name",
    filter: true,
    step: 100,
  });
  return {
    sections: ["cluster_settings", "settings"],
    elements: [section("Cluster", ofCluster.element), section("Sessions", ofSessions.element)],
    tables: { cluster_settings: ofCluster, settings: ofSessions },
    show: { cluster_settings: (rows) => ofCluster.update(rows), settings: (rows) => ofSessions.update(rows) },
  };
}
