// The vshards as a map: a cell each, darker for more. Arrow keys and the pointer choose one, and
// what it is and has is said in words below.

import { bytes, h, milliseconds, number } from "./format.js";

const COLUMNS = 32;
const GROUP_HUES = [205, 35, 130, 275, 0, 170, 60, 320];

const measures = {
  requests_total: { label: "Requests since the start", write: number },
  qps: { label: "Requests a second", write: number },
  p99_latency_ms: { label: "Time of 99 % of requests", write: milliseconds },
  keys: { label: "Rows and index entries", write: number },
  bytes: { label: "Size", write: bytes },
  group_id: { label: "Group", write: String },
};

export class HeatMap {
  constructor() {
    this.vshards = [];
    this.chosen = 0;
    this.measure = "keys";
    const options = Object.entries(measures).map(([name, { label }]) => h("option", { value: name }, label));
    this.select = h("select", { onchange: () => this.#choose(this.select.value) }, options);
    this.select.value = this.measure;
    this.canvas = h("canvas", { tabIndex: 0, role: "img" });
    this.canvas.addEventListener("keydown", (event) => this.#onKey(event));
    this.canvas.addEventListener("pointerdown", (event) => this.#onPointer(event));
    this.canvas.addEventListener("pointermove", (event) => this.#onPointer(event));
    this.legend = h("p", { className: "note" });
    this.words = h("p", { "aria-live": "polite" });
    this.element = h(
      "div",
      { className: "heat-map" },
      h("label", {}, "Colour by ", this.select),
      this.canvas,
      this.legend,
      this.words,
    );
    new ResizeObserver(() => this.#draw()).observe(this.canvas);
    matchMedia("(prefers-color-scheme: dark)").addEventListener("change", () => this.#draw());
  }

  update(vshards) {
    this.vshards = vshards;
    this.#draw();
    this.#describe();
  }

  #choose(measure) {
    this.measure = measure;
    this.#draw();
    this.#describe();
  }

  #onKey(event) {
    const steps = { ArrowLeft: -1, ArrowRight: 1, ArrowUp: -COLUMNS, ArrowDown: COLUMNS };
    const step = steps[event.key];
    if (step === undefined) return;
    event.preventDefault();
    this.#go(this.chosen + step);
  }

  #onPointer(event) {
    const size = this.canvas.clientWidth / COLUMNS;
    this.#go(Math.floor(event.offsetY / size) * COLUMNS + Math.floor(event.offsetX / size));
  }

  #go(vshard) {
    if (vshard < 0 || vshard >= this.vshards.length || vshard === this.chosen) return;
    this.chosen = vshard;
    this.#draw();
    this.#describe();
  }

  #values() {
    return this.vshards.map((vshard) => vshard[this.measure] ?? 0);
  }

  #draw() {
    const { canvas } = this;
    const size = Math.floor((canvas.clientWidth * devicePixelRatio) / COLUMNS);
    if (size === 0 || this.vshards.length === 0) return;
    const rows = Math.ceil(this.vshards.length / COLUMNS);
    canvas.width = size * COLUMNS;
    canvas.height = size * rows;
    const style = getComputedStyle(canvas);
    const isDark = style.colorScheme === "dark" || matchMedia("(prefers-color-scheme: dark)").matches;
    const values = this.#values();
    const most = Math.max(...values);
    const context = canvas.getContext("2d");
    const gap = Math.max(1, Math.round(size / 12));
    values.forEach((value, place) => {
      context.fillStyle = this.#colour(value, most, isDark);
      const [x, y] = [(place % COLUMNS) * size, Math.floor(place / COLUMNS) * size];
      context.fillRect(x, y, size - gap, size - gap);
    });
    context.strokeStyle = style.color;
    context.lineWidth = 2 * gap;
    const [x, y] = [(this.chosen % COLUMNS) * size, Math.floor(this.chosen / COLUMNS) * size];
    context.strokeRect(x + gap / 2, y + gap / 2, size - 2 * gap, size - 2 * gap);
  }

  #colour(value, most, isDark) {
    if (this.measure === "group_id") {
      return `hsl(${GROUP_HUES[value % GROUP_HUES.length]} 45% ${isDark ? 45 : 62}%)`;
    }
    // By the root, or a few busy vshards would make all others look alike.
    const share = most === 0 ? 0 : Math.sqrt(value / most);
    return `hsl(205 ${20 + 45 * share}% ${isDark ? 18 + 52 * share : 94 - 60 * share}%)`;
  }

  #describe() {
    const values = this.#values();
    const { label, write } = measures[this.measure];
    const [least, most] = [Math.min(...values), Math.max(...values)];
    const range = least === most ? `${write(least)} everywhere` : `from ${write(least)} to ${write(most)}`;
    this.legend.textContent = `${label}: ${range}${this.measure === "group_id" ? "" : ", darker or brighter for more"}.`;
    this.canvas.setAttribute("aria-label", `${values.length} vshards. ${label}: ${range}. Arrow keys choose one.`);
    const vshard = this.vshards[this.chosen];
    const parts = [
      `Vshard ${vshard.vshard_id}: group ${vshard.group_id}`,
      vshard.leaseholder ? `led by node ${vshard.leaseholder}` : "without a leader",
      `replicas on ${vshard.replicas}`,
      `${number(vshard.keys)} rows and index entries in ${bytes(vshard.bytes)}`,
      `${number(vshard.requests_total)} requests, ${number(vshard.qps)} a second`,
    ];
    this.words.textContent = `${parts.join(", ")}.`;
  }
}
