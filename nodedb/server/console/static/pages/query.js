// Statements that the visitor types, with their rows, their plan or their error.
//
// Nothing here is ever taken from the address: a link from another site must not put a statement before the visitor.

import { h, milliseconds, number, plural } from "../format.js";
import { choice, databaseChoice } from "../parts.js";
import { planTree } from "../plan_tree.js";
import { post, postForEvents } from "../server.js";

const ROWS = ["100", "1000", "10000"];
const ROWS_DRAWN = 500;
const CONTEXT_LENGTH = 60;
/** Kept from page to page, and stored nowhere: it may hold a password. */
const draft = { text: "", rows: ROWS[0] };

function grid({ columns, is_number: isNumber, rows }) {
  const align = (place) => (isNumber[place] ? "number" : "");
  const cell = (value, place) => h("td", { className: align(place) }, value === null ? h("i", { className: "quiet" }, "NULL") : value);
  const body = h("tbody", {});
  const draw = () => {
    body.append(...rows.slice(body.rows.length, body.rows.length + ROWS_DRAWN).map((row) => h("tr", {}, row.map(cell))));
    more.hidden = body.rows.length === rows.length;
  };
  const more = h("button", { type: "button", onclick: draw }, "Show more");
  draw();
  const head = h("thead", {}, h("tr", {}, columns.map((name, place) => h("th", { scope: "col", className: align(place) }, name))));
  return h("div", { className: "grid", tabIndex: 0, role: "region", ariaLabel: "Rows" }, h("table", {}, head, body), more);
}

function result(data) {
  const notices = data.notices.map((notice) => h("p", { className: "doubtful" }, notice));
  if (data.plan) return h("div", { className: "result card" }, notices, planTree(data.plan));
  const what = data.is_cut ? `The first ${plural(data.rows.length, "row")}; there are more` : /^SELECT/.test(data.tag) ? plural(data.rows.length, "row") : data.tag;
  const words = h("p", { className: "outcome" }, h("strong", {}, what), ` · ${milliseconds(data.milliseconds)}`);
  return h("div", { className: "result card" }, words, notices, data.columns.length ? grid(data) : null);
}

/** The line of the text that has the offset, with the word there marked. */
function place(text, offset, length) {
  const start = text.slice(0, offset).lastIndexOf("\n") + 1;
  const line = text.slice(0, offset).split("\n").length;
  const before = text.slice(Math.max(start, offset - CONTEXT_LENGTH), offset);
  const after = text.slice(offset + length, offset + length + CONTEXT_LENGTH).split("\n")[0];
  const label = h("span", { className: "quiet" }, `line ${line}, column ${[...text.slice(start, offset)].length + 1}: `);
  return h("pre", { tabIndex: 0 }, label, before, length ? h("mark", {}, text.slice(offset, offset + length)) : "", after);
}

/** Show an error, and put the cursor where it is. The node counts characters from 1, in what was sent from `start` on. */
function failure(error, editor, text, start) {
  const offset = start + [...text.slice(start)].slice(0, error.position - 1).join("").length;
  const length = error.is_exact ? /^([\p{L}\p{N}_$]+|"[^"\n]*"|'[^'\n]*'|.?)/u.exec(text.slice(offset))[0].length : 0;
  if (error.is_exact && editor.value === text) {
    editor.focus();
    editor.setSelectionRange(offset, offset);
  }
  return h(
    "div",
    { className: "result card", role: "alert", "data-kind": "bad" },
    h("p", {}, h("strong", { className: "bad" }, error.message), " ", h("span", { className: "quiet" }, error.sqlstate)),
    [error.detail, error.hint].filter(Boolean).map((words) => h("p", {}, words)),
    place(text, offset, length),
  );
}

export function open(context) {
  const { visitor, database } = context;
  const editor = h("textarea", { id: "text", value: draft.text, rows: 6, spellcheck: false, autocapitalize: "off", ariaLabel: "Statements" });
  editor.placeholder = "SELECT …";
  editor.oninput = () => (draft.text = editor.value);
  const results = h("div", { className: "results" });
  const state = h("p", { id: "progress", className: "note", role: "status" });
  const leaving = new AbortController();
  let name = null;

  const setRunning = (isRunning) => {
    // Not disabled, or they would lose the focus.
    for (const each of starts) each.ariaDisabled = String(isRunning);
    cancel.hidden = !isRunning;
  };

  async function run(mode) {
    const text = editor.value;
    const isPart = text.slice(editor.selectionStart, editor.selectionEnd).trim() !== "";
    const [start, end] = isPart ? [editor.selectionStart, editor.selectionEnd] : [0, text.length];
    if (!cancel.hidden || text.trim() === "") return;
    setRunning(true);
    results.replaceChildren();
    state.textContent = "Running…";
    let [count, last] = [0, "The connection was lost: the statement may have taken effect or not."];
    let hasFailed = false;
    const on = {
      begun: (data) => (name = data.name),
      result(data) {
        count += 1;
        results.append(result(data));
      },
      failure(error) {
        hasFailed = true;
        results.append(failure(error, editor, text, start));
      },
      end({ is_rolled_back: isRolledBack }) {
        const done = hasFailed ? `Failed${count ? ` after ${plural(count, "statement")}` : ""}.` : `${plural(count, "statement")} done.`;
        last = `${done}${isRolledBack ? " The open transaction was rolled back." : ""}`;
      },
    };
    try {
      await postForEvents("query", { text: text.slice(start, end), database, mode, rows_max: Number(draft.rows) }, on, leaving.signal);
    } catch (error) {
      last = error.message;
    }
    name = null;
    state.textContent = last;
    setRunning(false);
  }

  const start = (mode, label, className = "") => h("button", { type: "button", id: mode, className, onclick: () => run(mode) }, label);
  const starts = [start("run", "Run", "primary"), start("plan", "Plan"), start("analyze", "Run, plan and roll back")];
  const onCancel = () => name && post("query/cancel", { name }).catch((error) => (state.textContent = error.message));
  const cancel = h("button", { type: "button", id: "cancel", className: "danger", hidden: true, onclick: onCancel }, "Cancel");
  editor.onkeydown = (event) => {
    if (event.key !== "Enter" || !(event.ctrlKey || event.metaKey)) return;
    event.preventDefault();
    run("run");
  };
  const rows = choice("rows", "Rows", ROWS.map((count) => [count, number(Number(count))]), draft.rows, (count) => (draft.rows = count));
  const help = `Runs as ${visitor.role}, each time in a new session: the selection, or else all. Ctrl+Enter runs too.`;
  return {
    // Only so that the page learns when the node goes, or the visit ends.
    sections: ["settings"],
    controls: databaseChoice(context),
    elements: [editor, h("div", { className: "buttons tools" }, starts, cancel, rows), h("p", { className: "note" }, help), state, results],
    tables: {},
    show: { settings() {} },
    close: () => leaving.abort(),
  };
}
