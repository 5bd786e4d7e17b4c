// What is wrong now: the cluster's alerts, and what is too young to be one; each leads to its page.

import { convoysOf } from "./convoys.js";
import { h, now, plural, sentence, since, state } from "./format.js";
import { condition, isMember } from "./node_facts.js";
import { Cards } from "./parts.js";

const WAIT_SECONDS = 1;
const LOCK_ALERT = "NodedbLockWaitLong";
/** Where the alerts lead whose names fit; all others lead to their node. */
const places = [
  [/Lock|Deadlock/, "locks", "Show who waits for whom"],
  [/Transaction|Connections/, "sessions", "Show the sessions"],
  [/Backup|Archive|Restore/, "backups", "Show the backups"],
  [/Statement|Latency|Slow/, "statements", "Show the statements"],
  [/Group|Vshard/, "groups", "Show the groups"],
];

function linkOf({ name, node_id, others }) {
  const [, page, text] = places.find(([pattern]) => pattern.test(name)) ?? [];
  if (page) return h("a", { href: `/console/${page}` }, text);
  return node_id && others.length === 0 ? h("a", { href: `/console/nodes#node-${node_id}` }, `Show node ${node_id}`) : h("a", { href: "/console/nodes" }, "Show the nodes");
}

const kindOf = (problem) => (problem.severity === "page" ? "bad" : "doubtful");

/** Problems of several nodes that differ only in their figures become one; `others` are the further nodes. */
function merged(problems) {
  const found = [];
  for (const problem of problems) {
    const form = [problem.name, problem.severity, problem.summary, problem.action].join("\n").replace(/\b\d+\b/g, "");
    const first = found.find((each) => each.form === form && ![each.node_id, ...each.others].includes(problem.node_id));
    if (first) first.others.push(problem.node_id);
    else found.push({ ...problem, form, others: [] });
  }
  return found;
}

function card(problem) {
  const { others } = problem;
  const likewise = others.length ? ` (likewise ${others.length > 1 ? "nodes" : "node"} ${others.join(", ")})` : "";
  const about = [problem.isAlert ? problem.name : "", problem.since ? `for ${since(problem.since)}` : ""];
  return [
    state(problem.severity === "page" ? "urgent" : "warning", kindOf(problem)),
    h(
      "div",
      {},
      h("p", { className: "summary" }, sentence(problem.summary + likewise)),
      problem.action ? h("p", {}, problem.action) : null,
      h("p", { className: "note" }, about.filter(Boolean).join(" · ")),
    ),
    linkOf(problem),
  ];
}

export class Problems {
  constructor() {
    this.verdict = h("p", { className: "health", role: "status" }, "…");
    this.cards = new Cards({ className: "problems", key: (problem) => problem.key, fill: card, kind: kindOf });
    this.element = h("div", {}, this.verdict, this.cards.element);
    this.known = { alerts: null, health: null, lock_waits: null };
    this.failures = new Map();
  }

  /** What a page gives as `tables`: a section that failed must not pass for good news. */
  get tables() {
    const part = (name) => ({ refresh: () => this.#show(), fail: (message) => this.take(name, [], message) });
    return Object.fromEntries(Object.keys(this.known).map((name) => [name, part(name)]));
  }

  take(section, rows, failure = "") {
    this.known[section] = rows;
    this.failures.set(section, failure);
    this.#show();
  }

  #list() {
    let found = (this.known.alerts ?? []).map((alert) => ({ ...alert, isAlert: true }));
    const isTold = (node) => found.some((each) => each.node_id === node.node_id && /Node(Down|Suspect)|NoQuorum|Room/.test(each.name));
    for (const node of (this.known.health ?? []).filter(isMember)) {
      const [word, kind] = condition(node);
      if (kind === "good" || word === node.state || isTold(node)) continue;
      const summary = `Node ${node.node_id}${word.startsWith("disk") ? ":" : " is"} ${word}`;
      found.push({ name: "node", node_id: node.node_id, severity: kind === "bad" ? "page" : "warn", summary, action: node.reasons });
    }
    const waits = (this.known.lock_waits ?? []).filter((wait) => wait.waiting_since === null || now() - wait.waiting_since >= WAIT_SECONDS);
    if (waits.length > 0) {
      const [first, count] = [convoysOf(waits)[0], new Set(waits.map((wait) => wait.waiter_pid)).size];
      const who = [first.blocker_user, first.blocker_application].filter(Boolean).join(", ");
      const blocker = first.blocker_pid ? `, first by session ${first.blocker_pid}${who && ` (${who})`}` : "";
      const summary = `${plural(count, "session is", "sessions are")} blocked${blocker}`;
      // In place of the alerts, which do not know the blocker.
      const isAlert = found.some((each) => each.name === LOCK_ALERT);
      found = found.filter((each) => each.name !== LOCK_ALERT);
      found.unshift({ name: LOCK_ALERT, isAlert, severity: "warn", summary, since: first.waiting_since });
    }
    for (const [section, failure] of this.failures) {
      if (failure) found.push({ name: "unknown", severity: "warn", summary: `Not known: ${section.replace("_", " ")}`, action: failure });
    }
    found.sort((a, b) => (b.severity === "page") - (a.severity === "page"));
    const counts = new Map();
    return merged(found).map((problem) => {
      const key = `${problem.name}-${problem.node_id ?? 0}`;
      counts.set(key, (counts.get(key) ?? 0) + 1);
      return { ...problem, key: `${key}-${counts.get(key)}` };
    });
  }

  #show() {
    const problems = this.#list();
    if (problems.length === 0 && Object.values(this.known).includes(null)) return;
    this.cards.update(problems);
    const count = this.known.health?.filter(isMember).length;
    const well = count === 1 ? "Nothing is wrong: the node is ready." : `Nothing is wrong: all ${count} nodes are alive.`;
    const text = problems.length ? `${plural(problems.length, "thing needs", "things need")} attention.` : well;
    if (this.verdict.textContent !== text) this.verdict.textContent = text;
    this.verdict.className = `health ${problems.length ? kindOf(problems[0]) : "good"}`;
  }
}
