// A figure over time, a line for each node. The pointer and the arrow keys choose a moment, and the
// legend says what was then. Lines differ in their dashes as well as in colour.

import { bytes, clock, h, milliseconds, moment, now, number, percent } from "./format.js";

const WIDTH = 1000;
const HEIGHT = 100;
const STYLES = 6;

/** What is drawn, by the columns of nodedb_internal.node_history; `least` is the lowest top of the scale. */
export const measures = {
  statements_per_second: { title: "Statements a second", write: number, least: 1 },
  errors_per_second: { title: "Errors a second", write: number, least: 1 },
  latency_mean_ms: { title: "Mean time of statements", write: milliseconds, least: 1 },
  latency_p99_ms: { title: "99 % of statements within", write: milliseconds, least: 1 },
  cpu_percent: { title: "CPU, of one core", write: percent, least: 100 },
  memory_bytes: { title: "Memory", write: bytes, least: 1024 },
  disk_free_bytes: { title: "Free disk", write: bytes, least: 1024 },
  disk_read_bytes_per_second: { title: "Read from disk a second", write: bytes, least: 1024 },
  disk_read_waiters: { title: "Requests waiting for reads", write: number, least: 1 },
  throttled_writers: { title: "Writers paused for a disk", write: number, least: 1 },
  replication_lag_entries: { title: "Replication lag, in entries", write: number, least: 10 },
  connections: { title: "Connections", write: number, least: 10 },
  lock_waits: { title: "Sessions waiting for locks", write: number, least: 2 },
};

function svg(tag, attributes, ...children) {
  const element = document.createElementNS("http://www.w3.org/2000/svg", tag);
  for (const [name, value] of Object.entries(attributes)) element.setAttribute(name, value);
  element.append(...children);
  return element;
}

/** A round number that is at least `value`, and whose half is round too. */
function topOf(value, isBytes) {
  const unit = isBytes ? 1024 ** Math.floor(Math.log2(value) / 10) : 1;
  const power = 10 ** Math.floor(Math.log10(value / unit));
  return [1, 2, 3, 4, 6, 8, 10].find((step) => step * power * unit >= value) * power * unit;
}

/** The rows of a history by node, oldest first. */
export function seriesOf(rows) {
  const found = new Map();
  for (const row of [...rows].sort((a, b) => a.node_id - b.node_id || a.at - b.at)) {
    if (!found.has(row.node_id)) found.set(row.node_id, []);
    found.get(row.node_id).push(row);
  }
  return found;
}

export class Chart {
  constructor(name, seconds, level = "h2") {
    Object.assign(this, measures[name], { name, seconds, series: new Map(), moments: [], chosen: null });
    this.lines = svg("svg", { viewBox: `0 0 ${WIDTH} ${HEIGHT}`, preserveAspectRatio: "none", "aria-hidden": "true" });
    this.cursor = h("span", { className: "cursor", hidden: true });
    this.plot = h("div", { className: "plot", tabIndex: 0, role: "img", ariaLabel: this.title }, this.lines, this.cursor);
    this.plot.onpointermove = this.plot.onpointerdown = (event) => this.#onPointer(event);
    this.plot.onpointerleave = this.plot.onblur = (event) => event.pointerType !== "touch" && this.#choose(null);
    this.plot.onkeydown = (event) => this.#onKey(event);
    this.values = h("div", { className: "values", ariaHidden: "true" });
    this.times = h("div", { className: "times", ariaHidden: "true" });
    this.legend = h("p", { className: "legend" });
    this.element = h("figure", { className: "chart card" }, h(level, {}, this.title), this.values, this.plot, this.times, this.legend);
  }

  update(series) {
    this.series = series;
    const known = [...series.values()].flat();
    this.moments = [...new Set(known.map((row) => row.at))].sort((a, b) => a - b);
    this.end = Math.max(now(), this.moments.at(-1) ?? 0);
    const most = known.reduce((found, row) => Math.max(found, row[this.name] ?? 0), 0);
    const top = topOf(Math.max(most, this.least), this.write === bytes);
    const paths = [...series].map(([node, rows]) => svg("path", { d: this.#path(rows, top), class: this.#style(node) }));
    this.lines.replaceChildren(...paths);
    this.values.replaceChildren(...[top, top / 2, 0].map((value) => h("span", {}, value ? this.write(value) : "0")));
    this.times.replaceChildren(...[3, 2, 1, 0].map((third) => h("span", {}, clock(this.end - (this.seconds * third) / 3))));
    this.plot.ariaLabel = `${this.title}: at most ${this.write(most)}. Arrow keys choose a moment.`;
    this.#choose(this.moments.includes(this.chosen) ? this.chosen : null);
  }

  /** A node keeps its line while others come and go, as long as there is one for each number. */
  #style(node) {
    const nodes = [...this.series.keys()];
    return `line-${nodes.at(-1) <= STYLES ? node - 1 : nodes.indexOf(node) % STYLES}`;
  }

  #x(at) {
    return Math.max(0, 1 - (this.end - at) / this.seconds);
  }

  /** The line is broken where a node was down, or had nothing to measure; a lone value is a dot. */
  #path(rows, top) {
    let [path, last] = ["", null];
    for (const row of rows) {
      const value = row[this.name];
      if (value === null) continue;
      const point = `${(this.#x(row.at) * WIDTH).toFixed(1)} ${(HEIGHT * (1 - value / top)).toFixed(1)}`;
      path += last !== null && row.at - last.at <= 1.5 * Math.max(row.seconds, last.seconds) ? `L${point}` : `M${point}h0`;
      last = row;
    }
    return path;
  }

  #onPointer(event) {
    const box = this.plot.getBoundingClientRect();
    const at = this.end - this.seconds * (1 - (event.clientX - box.left) / box.width);
    this.#choose(this.moments.reduce((best, each) => (best === null || Math.abs(each - at) < Math.abs(best - at) ? each : best), null));
  }

  #onKey(event) {
    const step = { ArrowLeft: -1, ArrowRight: 1, Home: -Infinity, End: Infinity }[event.key];
    if (step === undefined || this.moments.length === 0) return;
    event.preventDefault();
    const place = this.chosen === null ? this.moments.length : this.moments.indexOf(this.chosen);
    // Only now: a reader of the screen is not to hear each new value.
    this.legend.ariaLive = "polite";
    this.#choose(this.moments[Math.max(0, Math.min(this.moments.length - 1, place + step))]);
  }

  #choose(chosen) {
    this.chosen = chosen;
    this.cursor.hidden = chosen === null;
    if (chosen === null) this.legend.ariaLive = null;
    else this.cursor.style.left = `${this.#x(chosen) * 100}%`;
    const at = chosen ?? this.moments.at(-1);
    const entries = [...this.series].map(([node, rows]) => {
      const row = rows.findLast((each) => each.at <= at && at - each.at <= (chosen === null ? 2 : 0.99) * each.seconds);
      const sample = svg("svg", { viewBox: "0 0 22 4", "aria-hidden": "true" }, svg("path", { d: "M1 2H21", class: this.#style(node) }));
      return h("span", {}, sample, `node ${node} `, h("strong", {}, this.write(row?.[this.name] ?? null) || "–"), " ");
    });
    if (entries.length === 0) entries.push(h("span", {}, "Nothing has been recorded yet."));
    this.legend.replaceChildren(...entries, chosen === null ? "" : h("span", {}, moment(chosen)));
  }
}
