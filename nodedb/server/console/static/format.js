// Elements, and how values are written.

/** Make an element: properties by their DOM names, data and aria as attributes; null children are left out. */
export function h(tag, properties = {}, ...children) {
  const element = document.createElement(tag);
  for (const [name, value] of Object.entries(properties)) {
    if (name in element) element[name] = value;
    else element.setAttribute(name, value);
  }
  element.append(...children.flat(2).filter((child) => child !== null && child !== undefined));
  return element;
}

const whole = new Intl.NumberFormat("en", { maximumFractionDigits: 0 });
const short = new Intl.NumberFormat("en", { maximumSignificantDigits: 3 });

/** A number with three significant digits below 100, without fraction above. */
export function number(value) {
  if (value === null || value === undefined) return "";
  return Math.abs(value) < 100 ? short.format(value) : whole.format(value);
}

export function milliseconds(value) {
  if (value === null || value === undefined) return "";
  if (value !== 0 && value < 1) return `${number(value * 1000)} µs`;
  return value < 1000 ? `${number(value)} ms` : duration(value / 1000);
}

/** Seconds as people say them: 4.2 s, 3 min, 2 h 5 min, 3 d 4 h. */
export function duration(seconds) {
  if (seconds === null || seconds === undefined) return "";
  if (seconds < 10) return `${Math.max(seconds, 0).toFixed(1)} s`;
  if (seconds < 60) return `${Math.floor(seconds)} s`;
  const minutes = Math.floor(seconds / 60);
  if (minutes < 60) return `${minutes} min`;
  const hours = Math.floor(minutes / 60);
  if (hours < 24) return `${hours} h ${minutes % 60} min`;
  return `${Math.floor(hours / 24)} d ${hours % 24} h`;
}

export function bytes(value) {
  if (value === null || value === undefined) return "";
  const units = ["B", "KiB", "MiB", "GiB", "TiB"];
  let unit = 0;
  while (value >= 1024 && unit < units.length - 1) {
    value /= 1024;
    unit += 1;
  }
  return `${number(value)} ${units[unit]}`;
}

let nodeTime = Date.now() / 1000;

/** Take the node's time, for what is shown as an age: the browser's clock may be wrong. */
export function setNow(seconds) {
  nodeTime = seconds;
}

export const now = () => nodeTime;
export const since = (moment) => (moment === null ? "" : duration(nodeTime - moment));

const two = (value) => String(value).padStart(2, "0");

/** Hours and minutes in the browser's time zone. */
export function clock(seconds) {
  const at = new Date(seconds * 1000);
  return `${two(at.getHours())}:${two(at.getMinutes())}`;
}

/** Day and time in the browser's time zone. */
export function moment(seconds) {
  if (seconds === null || seconds === undefined) return "";
  const at = new Date(seconds * 1000);
  return `${at.getFullYear()}-${two(at.getMonth() + 1)}-${two(at.getDate())} ${clock(seconds)}:${two(at.getSeconds())}`;
}

export const percent = (value) => (value === null ? "" : `${value < 10 ? number(Math.round(value * 10) / 10) : Math.round(value)} %`);

export const sentence = (text) => `${text[0].toUpperCase()}${text.slice(1)}${/[.!?]$/.test(text) ? "" : "."}`;

export function plural(count, one, many = `${one}s`) {
  return `${number(count)} ${count === 1 ? one : many}`;
}

const signs = {
  alive: ["●", "good"],
  active: ["●", "good"],
  closed: ["●", "good"],
  suspect: ["▲", "doubtful"],
  draining: ["▼", "doubtful"],
  joining: ["◌", "doubtful"],
  learner: ["◌", "doubtful"],
  "half-open": ["▲", "doubtful"],
  dead: ["✕", "bad"],
  OPEN: ["✕", "bad"],
  refused: ["✕", "bad"],
  left: ["○", "quiet"],
  decommissioned: ["○", "quiet"],
  running: ["▶", "good"],
  succeeded: ["●", "good"],
  waiting: ["○", "quiet"],
  failed: ["✕", "bad"],
  interrupted: ["▲", "doubtful"],
  info: ["○", "quiet"],
  warning: ["▲", "doubtful"],
  error: ["✕", "bad"],
};
const signOfKind = { good: "●", doubtful: "▲", bad: "✕", quiet: "○" };

/** A word with a sign of its own, so that colour is not all that tells it from others. */
export function state(word, given = null) {
  if (!word) return document.createTextNode("");
  const [sign, kind] = given ? [signOfKind[given], given] : (signs[word] ?? ["○", "quiet"]);
  return h("span", { className: `state ${kind}` }, h("span", { "aria-hidden": "true" }, sign), ` ${word}`);
}
