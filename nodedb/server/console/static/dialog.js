// Questions before something is done, and answers too long for a table's cell.

import { h } from "./format.js";

function show(title, content, buttons) {
  const dialog = h("dialog", { "aria-labelledby": "dialog-title" });
  dialog.append(h("h2", { id: "dialog-title" }, title), ...content, h("div", { className: "buttons" }, buttons));
  dialog.addEventListener("close", () => dialog.remove());
  document.body.append(dialog);
  dialog.showModal();
  return dialog;
}

/** Show elements, of which `content` is a promise. */
export async function tell(title, content) {
  const place = h("div", {}, h("p", { className: "note" }, "…"));
  const close = h("button", { type: "button", onclick: () => dialog.close() }, "Close");
  const dialog = show(title, [place], [close]);
  try {
    place.replaceChildren(...(await content));
  } catch (error) {
    place.replaceChildren(h("p", { className: "bad", role: "alert" }, error.message));
  }
}

/**
 * Ask before acting. `check`, if there is one, gives lines to read first, and when it fails nothing
 * can be done. `act` does it, and what it returns is shown.
 */
export async function confirm(title, question, label, act, check = null) {
  const text = h("p", {}, question);
  const said = h("pre", { hidden: true, tabIndex: 0, role: "status" });
  const say = (lines) => {
    said.hidden = lines.length === 0;
    said.textContent = lines.join("\n");
  };
  const close = h("button", { type: "button", onclick: () => dialog.close() }, "Cancel");
  const run = async () => {
    go.disabled = true;
    try {
      say((await act()).said);
      text.textContent = "Done.";
    } catch (error) {
      say([error.message]);
    }
    go.hidden = true;
    close.textContent = "Close";
    close.focus();
  };
  const go = h("button", { type: "button", className: "danger", disabled: check !== null, onclick: run }, label);
  const dialog = show(title, [text, said], [close, go]);
  close.focus();
  if (check === null) return;
  try {
    say((await check()).said);
    go.disabled = false;
  } catch (error) {
    say([error.message]);
  }
}
