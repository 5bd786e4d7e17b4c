// Each node with what it has left and why it is not ready; its membership, and what can be done about it.

import { confirm } from "../dialog.js";
import { bytes, h, milliseconds, number, plural, state } from "../format.js";
import { condition, facts, isMember, meters } from "../node_facts.js";
import { act, button, Cards, fields, pairColumn, section } from "../parts.js";
import { post } from "../server.js";
import { Table } from "../table.js";

function card(node) {
  const [word, kind] = condition(node);
  const reasons = node.reasons ? node.reasons.split("; ") : [];
  const labelled = Object.values(meters).map(({ label, element }) => [label, element(node)]);
  return [
    h("header", {}, h("h3", {}, `Node ${node.node_id}`), state(word, kind), h("span", { className: "note" }, node.address)),
    reasons.length
      ? h("div", { className: "reasons" }, h("strong", {}, node.ready === false ? "Not ready:" : "Not known:"), h("ul", {}, reasons.map((each) => h("li", {}, each))))
      : null,
    node.answers ? fields(labelled, "meters") : null,
    node.answers
      ? fields([
          ["Store", bytes(node.store_bytes)],
          ["Data", facts.data(node)],
          ["Reads from disk", facts.reads(node)],
          ["For other leaders", facts.places(node)],
          ["Reads sent on", facts.misses(node)],
          ["Interrupted blocks", facts.blocks(node)],
          ["Log flushes", facts.flushes(node)],
          ["Checkpoints", facts.checkpoints(node)],
          ["Memory of queries", bytes(node.query_memory_bytes)],
          ["Longest transaction", facts.transaction(node)],
          ["Replication lag", node.replication_lag_entries === null ? "" : plural(node.replication_lag_entries, "entry", "entries")],
          ["Leads", node.groups_leading === null ? "" : plural(node.groups_leading, "group")],
          ["Certificate", facts.certificate(node)],
          ["Version", node.version],
          ["Up for", facts.age(node)],
          ["Processes", node.processes > 1 ? number(node.processes) : ""],
        ])
      : null,
  ];
}

const columns = [
  { name: "node_id", label: "Node", text: (row) => String(row.node_id ?? "–") },
  { name: "liveness", label: "Seen as", text: (row) => row.liveness || (row.node_id ? "alive" : ""), node: (row, text) => state(text) },
  {
    name: "state",
    label: "Membership",
    // To be a member says nothing of how a node is: that is no reason for green.
    node: (row, text) => (text === "active" ? text : state(text)),
  },
  { name: "round_trip_ms", label: "Round trip", isNumber: true, text: (row) => milliseconds(row.round_trip_ms) },
  { name: "address", label: "Address" },
  { name: "raft_groups", label: "Groups", className: "name" },
  pairColumn("role", "locality", "Role, place"),
  { name: "last_error", label: "Last error", className: "wide" },
];

function nodeActions(row) {
  const id = row.node_id;
  const buttons = [];
  if (["active", "learner"].includes(row.state)) {
    buttons.push(
      button("Decommission…", `Decommission node ${id}`, () =>
        confirm(
          `Decommission node ${id}?`,
          "Other nodes get what it has, then it leaves the cluster and stops.",
          "Decommission",
          act("decommission", id),
          act("decommission-check", id),
        ),
      ),
    );
  }
  if (row.state === "draining") {
    buttons.push(
      button("Keep…", `Keep node ${id}`, () =>
        confirm(`Keep node ${id}?`, "Its decommission ends here; it stays a member.", "Keep it", act("recommission", id)),
      ),
    );
  }
  if (row.liveness === "dead") {
    buttons.push(
      button("Forget…", `Forget node ${id}`, () =>
        confirm(
          `Forget node ${id}?`,
          "Only if it is lost for good: its store does not start again.",
          "Forget it",
          act("forget", id),
        ),
      ),
    );
  }
  return h("span", { className: "buttons" }, buttons);
}

const groupCount = (row) => (row.raft_groups ? row.raft_groups.split(", ").length : 0);

/** How far a node is that gives away what it has: the groups that still have a replica there. */
function progress(row, most) {
  const left = groupCount(row);
  const whole = most.get(row.node_id);
  const text = `Node ${row.node_id} leaves: ${left} of ${plural(whole, "group")} still there`;
  return h("label", { className: "progress" }, text, h("progress", { max: whole || 1, value: whole - left }));
}

function drainButton(id) {
  const question = "The node that shows this page lets its clients finish, hands its groups over, and stops. This page ends with it.";
  const drain = () => confirm(`Drain node ${id}?`, question, "Drain and stop", () => post("actions/drain"));
  return h("p", {}, button(`Drain node ${id}…`, `Drain node ${id}`, drain));
}

export function open({ visitor }) {
  const cards = new Cards({ className: "nodes", key: (node) => `node-${node.node_id}`, fill: card, kind: (node) => condition(node)[1] });
  const text = (row) => (row.node_id ? `${row.state} ${row.liveness === "dead"}` : "");
  const actions = { name: "actions", label: "Actions", isFixed: true, text, node: nodeActions };
  const table = new Table({
    caption: `As node ${visitor.node_id} sees them, and those that were refused in the last minutes`,
    columns: visitor.is_superuser ? [...columns, actions] : columns,
    key: (row) => row.node_id ?? `${row.address} ${row.last_error}`,
    sort: "node_id",
  });
  const leaving = h("div", {});
  const making = h("p", { className: "note" });
  const most = new Map();
  return {
    sections: ["health", "nodes", "groups"],
    elements: [
      h("h2", { className: "unseen" }, "Resources"),
      cards.element,
      section("Membership", table.element, leaving, making, visitor.is_superuser ? drainButton(visitor.node_id) : null),
    ],
    namesSilentNodes: true,
    tables: { health: cards, nodes: table },
    show: {
      health: (rows) => cards.update(rows.filter(isMember)),
      nodes(rows) {
        table.update(rows);
        for (const row of rows) most.set(row.node_id, Math.max(groupCount(row), most.get(row.node_id) ?? 0));
        leaving.replaceChildren(...rows.filter((row) => row.state === "draining").map((row) => progress(row, most)));
      },
      groups(rows) {
        const learning = rows.filter((row) => row.learners > 0);
        making.textContent = learning
          .map((row) => `Group ${row.group_id}: ${plural(row.learners, "replica")} being made.`)
          .join(" ");
      },
    },
  };
}
