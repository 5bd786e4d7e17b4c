// The usual causes of slowness. Each card names the likeliest suspect, and leads to its page.

import { bytes, h, number, percent, plural } from "./format.js";
import { Cards } from "./parts.js";

// These two are the default thresholds of nodedb doctor.
const READ_WAITERS = 0.25;
const OVERLOADED_PERCENT = 10;

function busiestDatabase(rows) {
  const [row] = rows.filter((each) => each.database !== null).sort((a, b) => b.recent_cpu - a.recent_cpu);
  if (!row || row.recent_cpu < 0.01) return { detail: "All are nearly idle." };
  const share = row.recent_cpu / rows.reduce((sum, each) => sum + each.recent_cpu, 0);
  return { suspect: row.database, detail: `${percent(100 * row.recent_cpu)} of a core, ${percent(100 * share)} of all work` };
}

function hottestKey([row]) {
  if (!row) return { detail: "No key stands out." };
  const rates = Object.entries({ reads: row.reads_per_second, writes: row.writes_per_second, "lock waits": row.lock_waits_per_second });
  const words = rates.filter(([, rate]) => rate > 0).map(([name, rate]) => `${number(rate)} ${name}`);
  const use = words.length === 0 ? `${plural(row.waiting, "session waits", "sessions wait")} for it` : `${words.join(", ")} a second`;
  return { suspect: `${row.table_name} ${row.key?.slice(0, 80) ?? ""}`, detail: `In ${row.database}: ${use}`, database: row.database };
}

function missingIndex(rows) {
  if (rows.length === 0) return { detail: "No statement is known to lack one." };
  const count = new Set(rows.map((row) => row.statement_id)).size;
  return { suspect: rows[0].command.replace(/^.*? ON /, ""), detail: `In ${rows[0].datname}. ${plural(count, "statement lacks", "statements lack")} an index.` };
}

function busiestDisk(rows) {
  const worst = (name, least) => rows.filter((each) => each[name] > least).sort((a, b) => b[name] - a[name])[0];
  const [writer, reader] = [worst("disk_overloaded_percent", OVERLOADED_PERCENT), worst("disk_read_waiters", READ_WAITERS)];
  if (writer) return { suspect: `Node ${writer.node_id} limits writers`, detail: `Its disk takes only ${number(writer.disk_writes_per_second)} writes a second.` };
  if (!reader) return { detail: "No node waits much for reads or checkpoints." };
  const cause = reader.data_bytes > reader.cache_room_bytes ? "Its data does not fit into memory." : "Its data would fit into memory.";
  return { suspect: `Node ${reader.node_id} waits for reads`, detail: `${bytes(reader.disk_read_bytes_per_second)} a second. ${cause}` };
}

/** By the sections that they follow. */
const leads = {
  databases: { title: "Busiest database", find: busiestDatabase, page: "databases", link: "Show the databases" },
  hottest_key: { title: "Hottest key", find: hottestKey, page: "keys", link: "Show the hot keys" },
  index_advice: { title: "Missing index", find: missingIndex, page: "statements", link: "Show the statements" },
  health: { title: "Busiest disk", find: busiestDisk, page: "nodes", link: "Show the disks" },
};

const card = ({ title, suspect, detail, page, database, link }) => [
  h("p", { className: "note" }, title),
  h("strong", {}, suspect),
  h("p", {}, detail),
  h("a", { href: `/console/${page}${database ? `?database=${encodeURIComponent(database)}` : ""}` }, link),
];

const bySection = (make) => Object.fromEntries(Object.keys(leads).map((name) => [name, make(name)]));

/** Has the `show` and the `tables` of its sections, for the page that it stands on. */
export class Leads {
  constructor() {
    this.cards = new Cards({ className: "leads", key: (lead) => `lead-${lead.page}`, fill: card, kind: () => "quiet" });
    this.element = this.cards.element;
    this.show = bySection((name) => (rows) => this.#take({ [name]: leads[name].find(rows) }));
    this.tables = bySection((name) => ({ refresh() {}, fail: (message) => this.#take({ [name]: { detail: `Not known: ${message}` } }) }));
    this.#take(bySection(() => ({ detail: "Loading…" })));
  }

  #take(found) {
    this.found = { ...this.found, ...found };
    this.cards.update(Object.entries(leads).map(([name, lead]) => ({ ...lead, ...this.found[name] })));
  }
}
