// How a row of nodedb_internal.node_health is put into words.

import { bytes, duration, h, milliseconds, moment, now, number, percent, plural, since, state } from "./format.js";
import { bar } from "./parts.js";

const CERTIFICATE_SECONDS = 30 * 86400;
const LOSSES = {
  differs: "they gave other answers when they ran again",
  locks: "their row locks could not be kept",
  definitions: "their tables were altered",
  unreachable: "no other process could run them in time",
  size: "they were too large for a journal",
  effects: "they had effects outside their transactions",
  advisory: "their advisory locks could not be kept",
  batch: "their last statements could not be sent again",
  unjournaled: "they had no journal",
};
const MISSES = {
  leader: "the leader granted no snapshot",
  behind: "the rows here were behind",
  "not recent": "a commit was under way",
};

export const isMember = (node) => node.state !== "decommissioned";

/** A node in a word, and its colour. */
export function condition(node) {
  if (["dead", "left"].includes(node.liveness)) return [node.liveness, "bad"];
  if (node.liveness === "suspect") return ["suspect", "doubtful"];
  if (!node.answers) return ["silent", "doubtful"];
  if (node.room_level === "full") return ["disk full", "bad"];
  if (node.ready === false) return ["not ready", "bad"];
  if (node.room_level === "low") return ["disk low", "doubtful"];
  return node.state === "active" ? ["ready", "good"] : [node.state, "doubtful"];
}

const kindOf = (share) => (share >= 0.95 ? "bad" : share >= 0.8 ? "doubtful" : "");

/** `of(node)` gives what is used, of how much, and in which words. */
function meter(label, name, of, kind = () => null) {
  const text = (node) => (node[name] === null ? "" : of(node)[2]);
  const element = (node) => {
    if (node[name] === null) return "";
    const [used, limit, words] = of(node);
    const share = limit ? used / limit : 0;
    return bar(words, share, kind(node) ?? kindOf(share));
  };
  return { name, label, text, element };
}

const outOf = (used, limit, write) => [used, limit, limit ? `${write(used)} of ${write(limit)}` : write(used)];

export const meters = {
  disk: meter(
    "Disk",
    "disk_free_bytes",
    ({ disk_free_bytes: free, disk_total_bytes: total }) => [total - free, total, `${bytes(free)} free of ${bytes(total)}`],
    (node) => ({ full: "bad", low: "doubtful" })[node.room_level],
  ),
  memory: meter("Memory", "memory_bytes", (node) => outOf(node.memory_bytes, node.memory_limit_bytes, bytes)),
  cpu: meter("CPU", "cpu_percent", (node) => {
    // A process uses one core at most, however many there are.
    const cores = Math.min(node.cpu_count, node.processes);
    return [node.cpu_percent, 100 * cores, `${percent(node.cpu_percent / cores)} of ${plural(cores, "core")}`];
  }),
  connections: meter("Connections", "connections", (node) => outOf(node.connections, node.connections_limit, number)),
  descriptors: meter("Descriptors", "descriptors", (node) => outOf(node.descriptors, node.descriptors_limit, number)),
};

export const facts = {
  age: (node) => since(node.started_at),
  transaction: (node) => (node.longest_transaction_seconds || node.version === null ? duration(node.longest_transaction_seconds) : "none"),
  data: (node) => (node.data_bytes === null ? "" : `${bytes(node.data_bytes)}, memory for ${bytes(node.cache_room_bytes)}`),
  reads(node) {
    if (!node.disk_read_bytes_per_second) return node.disk_read_bytes_per_second === null ? "" : "none";
    return `${bytes(node.disk_read_bytes_per_second)}/s${node.disk_read_ms === null ? "" : `, ${milliseconds(node.disk_read_ms)} each`}`;
  },
  places(node) {
    if (!node.replica_reads && !node.forwarded_batches) return "";
    return `${plural(node.replica_reads, "read")} answered here, ${plural(node.forwarded_batches, "request")} forwarded`;
  },
  misses: (node) => (node.replica_reads_missed ? `${number(node.replica_reads_missed)}, mostly because ${MISSES[node.replica_miss_reason]}` : ""),
  blocks(node) {
    if (!node.blocks_recovered && !node.blocks_lost) return "";
    const lost = node.blocks_lost ? `, ${number(node.blocks_lost)} failed, mostly because ${LOSSES[node.block_loss_reason]}` : "";
    return `${number(node.blocks_recovered)} went on${lost}`;
  },
  flushes: (node) => (node.log_flush_percent === null ? "" : `${percent(node.log_flush_percent)} of the time${node.log_flush_ms ? `, ${milliseconds(node.log_flush_ms)} each` : ""}`),
  checkpoints: (node) => (node.disk_overloaded_percent ? state(`behind ${percent(node.disk_overloaded_percent)} of the time`, "doubtful") : ""),
  certificate(node) {
    if (node.certificate_expires_at === null) return "";
    const left = node.certificate_expires_at - now();
    const words = left > 0 ? `expires in ${duration(left)}` : `expired ${duration(-left)} ago`;
    const shown = left > CERTIFICATE_SECONDS ? words : state(words, left > 0 ? "doubtful" : "bad");
    return h("span", { title: moment(node.certificate_expires_at) }, shown, " ", h("code", {}, node.certificate));
  },
};
