// What the pages ask of the node: JSON, and one stream of events per page.

let proof = "";

// Controls, but tab and line feed; and what reorders the text after it.
const commands = /[\0-\x08\x0b-\x1f\x7f-\x9f\u202a-\u202e\u2066-\u2069]/g;

/** A text that is shown and never obeyed: it may be anybody's name, statement or message. */
const visible = (text) =>
  text.replace(commands, (command) => `\\u${command.charCodeAt(0).toString(16).toUpperCase().padStart(4, "0")}`);

// How JSON has them; looking at each value takes ten times as long as reading.
const mayHaveCommands = /\\[ubfr]|[\x7f-\x9f\u202a-\u202e\u2066-\u2069]/;

const parse = (json) =>
  mayHaveCommands.test(json) ? JSON.parse(json, (_, value) => (typeof value === "string" ? visible(value) : value)) : JSON.parse(json);

async function send(path, options) {
  try {
    return await fetch(`/console/api/${path}`, options);
  } catch {
    throw new Error("the node does not answer");
  }
}

/** Read JSON; an error is thrown with the node's sentence, also what SQL refused to do. */
async function read(response) {
  const body = await response.text().then(parse).catch(() => ({}));
  if (!response.ok || body.error) throw new Error(body.error ?? `the node answered ${response.status}`);
  return body;
}

function posting(body) {
  const headers = { "Content-Type": "application/json", "X-Console-Proof": proof };
  return { method: "POST", headers, body: JSON.stringify(body) };
}

export const get = (path) => send(path).then(read);
export const post = (path, body = {}) => send(path, posting(body)).then(read);

/** Post, and call `on[name](data)` for each event of the answer. */
export async function postForEvents(path, body, on, signal) {
  const response = await send(path, { ...posting(body), signal });
  if (!response.ok) await read(response);
  const reader = response.body.pipeThrough(new TextDecoderStream()).getReader();
  let rest = "";
  for (;;) {
    const { value, done } = await reader.read().catch(() => ({ done: true }));
    if (done) return;
    const events = (rest + value).split("\n\n");
    rest = events.pop();
    for (const event of events) {
      const end = event.indexOf("\n");
      on[event.slice("event: ".length, end)]?.(parse(event.slice(end + "\ndata: ".length)));
    }
  }
}

/** Who looks at the page; `role` is null for nobody. */
export async function visitor() {
  const found = await get("visitor");
  proof = found.proof ?? "";
  return found;
}

const RETRY_MS = 3000;

/**
 * Follow sections: `on.section(name, data)`, `on.tick(figures)`, `on.lost()`, `on.signedOut()`.
 * Returns what ends it.
 */
export function follow(sections, database, on) {
  let source;
  let isOver = false;
  const open = () => {
    if (isOver) return;
    source = new EventSource(`/console/api/stream?sections=${sections.join(",")}&database=${encodeURIComponent(database)}`);
    for (const name of sections) {
      source.addEventListener(name, (event) => on.section(name, parse(event.data)));
    }
    source.addEventListener("tick", (event) => on.tick(parse(event.data)));
    source.addEventListener("signed-out", () => {
      source.close();
      on.signedOut();
    });
    source.addEventListener("error", async () => {
      on.lost();
      // The browser tries again by itself unless the node answered with an error.
      if (source.readyState !== EventSource.CLOSED) return;
      const found = await visitor().catch(() => null);
      if (found !== null && found.role === null) on.signedOut();
      else setTimeout(open, RETRY_MS);
    });
  };
  open();
  return () => {
    isOver = true;
    source.close();
  };
}
