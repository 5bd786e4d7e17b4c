// Tables that keep their rows, their order and the focus while the data change under them.

import { h, number } from "./format.js";

/** Turn a section's columns and rows into objects. */
export function rowsOf(data) {
  return data.rows.map((row) => {
    const named = {};
    data.columns.forEach((name, place) => (named[name] = row[place]));
    return named;
  });
}

// Made when first needed: it takes as long as a page does.
let collator;

function compare(left, right) {
  const isLeftMissing = left === null || left === undefined || left === "";
  const isRightMissing = right === null || right === undefined || right === "";
  if (isLeftMissing || isRightMissing) return isLeftMissing - isRightMissing;
  if (typeof left === "number" && typeof right === "number") return left - right;
  collator ??= new Intl.Collator("en", { numeric: true });
  return collator.compare(String(left), String(right));
}

/**
 * A table. Each of `columns` has a `name` and a `label`; `text(row)` writes the value, `node(row, text)` makes
 * more than text of it, and is asked again only when the text is another; `isNumber` aligns and
 * sorts downwards first. `key(row)` names a row. `sort` is the first order: a column's name, with "-" downwards.
 * `step` rows are drawn at first, and as many more at a click: a thousand would take a browser half a second.
 */
export class Table {
  constructor({ caption, columns, key, sort = null, empty = "Nothing.", filter = false, step = 50 }) {
    this.columns = columns;
    this.key = key;
    this.empty = empty;
    this.sortName = sort === null ? null : sort.replace("-", "");
    this.isDescending = sort !== null && sort.startsWith("-");
    this.rows = [];
    this.shown = [];
    this.limit = step;
    this.lines = new Map();
    this.buttons = new Map();
    const head = columns.map((column) => this.#heading(column));
    this.body = h("tbody", { role: "rowgroup" });
    this.note = h("p", { className: "note" }, "Loading…");
    // Roles are said again because the narrow layout takes the table's own away.
    this.table = h(
      "table",
      { role: "table", hidden: true },
      h("caption", {}, caption),
      h("thead", { role: "rowgroup" }, h("tr", { role: "row" }, head)),
      this.body,
    );
    this.count = h("span", { className: "note" });
    const showMore = () => {
      this.limit += Math.max(step, this.limit);
      this.#show();
    };
    this.more = h("p", { className: "more", hidden: true }, h("button", { type: "button", onclick: showMore }, "Show more"), this.count);
    this.element = h("div", { className: "table" }, this.note, this.table, this.more);
    if (filter) this.element.prepend(this.#filter(caption));
    this.#mark();
  }

  #heading(column) {
    const cell = h("th", { role: "columnheader", scope: "col" });
    if (column.isNumber) cell.className = "number";
    if (column.isFixed) {
      cell.classList.add("fixed");
      cell.append(column.label);
    } else {
      const button = h("button", { type: "button", onclick: () => this.#sortBy(column) }, column.label);
      this.buttons.set(column.name, cell);
      cell.append(button);
    }
    return cell;
  }

  #filter(caption) {
    this.input = h("input", { type: "search", oninput: () => this.#show() });
    this.input.setAttribute("aria-label", `Filter: ${caption}`);
    this.input.placeholder = "Filter";
    return this.input;
  }

  #sortBy(column) {
    this.isDescending = this.sortName === column.name ? !this.isDescending : Boolean(column.isNumber);
    this.sortName = column.name;
    this.#mark();
    this.#show();
  }

  #mark() {
    for (const [name, cell] of this.buttons) {
      if (name === this.sortName) cell.setAttribute("aria-sort", this.isDescending ? "descending" : "ascending");
      else cell.removeAttribute("aria-sort");
    }
  }

  /** Show other rows, or the same with other values. */
  update(rows) {
    this.rows = rows;
    this.note.classList.remove("failure");
    this.#show();
  }

  /** Write again what depends on the time. */
  refresh() {
    for (const row of this.shown) {
      const line = this.lines.get(String(this.key(row)));
      if (line !== undefined) this.#fill(line, row);
    }
  }

  /** Show why there are no rows. */
  fail(message) {
    this.rows = [];
    this.#show();
    this.note.textContent = message;
    this.note.classList.add("failure");
  }

  #show() {
    let rows = this.rows;
    const wanted = this.input?.value.toLowerCase();
    if (wanted) {
      rows = rows.filter((row) => Object.values(row).some((value) => String(value).toLowerCase().includes(wanted)));
    }
    if (this.sortName !== null) {
      const sign = this.isDescending ? -1 : 1;
      rows = [...rows].sort((a, b) => sign * compare(a[this.sortName], b[this.sortName]));
    }
    this.more.hidden = rows.length <= this.limit;
    this.count.textContent = `${number(this.limit)} of ${number(rows.length)}`;
    this.shown = rows = rows.slice(0, this.limit);
    this.table.hidden = rows.length === 0;
    this.note.hidden = rows.length > 0;
    this.note.textContent = wanted ? "Nothing fits the filter." : this.empty;
    const seen = new Set();
    let next = this.body.firstChild;
    for (const row of rows) {
      const key = String(this.key(row));
      seen.add(key);
      let line = this.lines.get(key);
      if (line === undefined) {
        line = h("tr", { role: "row" }, this.columns.map((column) => this.#cell(column)));
        this.lines.set(key, line);
      }
      this.#fill(line, row);
      // A row is moved only if it has to: moving takes the focus from what is in it.
      if (line === next) next = line.nextSibling;
      else this.body.insertBefore(line, next);
    }
    for (const [key, line] of this.lines) {
      if (seen.has(key)) continue;
      line.remove();
      this.lines.delete(key);
    }
  }

  #cell(column) {
    const cell = h("td", { role: "cell", "data-label": column.label });
    if (column.isNumber) cell.classList.add("number");
    if (column.className) cell.classList.add(column.className);
    return cell;
  }

  #fill(line, row) {
    this.columns.forEach((column, place) => {
      const cell = line.children[place];
      const value = row[column.name];
      const text = column.text ? column.text(row) : column.isNumber ? number(value) : String(value ?? "");
      if (cell.shown === text) return;
      cell.shown = text;
      cell.classList.toggle("empty", text === "");
      cell.replaceChildren(column.node && text !== "" ? column.node(row, text) : text);
    });
  }
}
