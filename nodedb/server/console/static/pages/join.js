// How another node joins this cluster.

import { confirm } from "../dialog.js";
import { h } from "../format.js";
import { get, post } from "../server.js";

/** The command that starts another node of this cluster. */
function joinCommand(info, needsToken) {
  const lines = ["nodedb start --store DIR", `--join ${info.seeds.join(",")}`, "--rpc-addr 0.0.0.0:9400 --advertise-rpc HOST:9400"];
  if (info.secret_hash) lines.push("--certs-dir CERTS --cluster-secret-file SECRET");
  else lines.push("--insecure");
  if (needsToken) lines.push("--join-token-file TOKEN");
  return lines.join(" \\\n    ");
}

export function open() {
  const content = h("div", { className: "card" }, h("p", {}, "…"));
  let needsToken = false;
  const load = async () => {
    const info = await get("join");
    if (info.seeds === undefined) {
      content.replaceChildren(
        h("p", {}, "This node is standalone: it was started without ", h("code", {}, "--join"), ", and others cannot join it."),
      );
      return;
    }
    const makeToken = () =>
      confirm("Make a join token?", "It lets one node join, within an hour.", "Make it", () => post("actions/token"));
    content.replaceChildren(
      h("p", {}, "On the machine of the new node, with an empty DIR and its own HOST:"),
      h("pre", { tabIndex: 0 }, joinCommand(info, needsToken)),
      h(
        "ul",
        {},
        info.secret_hash
          ? h("li", {}, "CERTS: ", h("code", {}, "nodedb cert create-node --certs-dir CERTS --ca-dir CA HOST"))
          : h("li", {}, "This cluster runs without certificates, for development only."),
        info.secret_hash
          ? h("li", {}, "SECRET: the file that the other nodes have; ", h("code", {}, "nodedb node info"), " shows ", h("code", {}, info.secret_hash), " for it.")
          : null,
        needsToken ? h("li", {}, "TOKEN: a file with a token that is made here, for one node.") : null,
        h("li", {}, "It is a member when it stands under ", h("a", { href: "/console/nodes" }, "Nodes"), "."),
      ),
      info.secret_hash ? h("p", {}, h("button", { type: "button", onclick: makeToken }, "Make a join token…")) : "",
    );
  };
  load().catch((error) => content.replaceChildren(h("p", { className: "note" }, error.message)));
  return {
    sections: ["cluster_settings"],
    elements: [content],
    tables: {},
    show: {
      cluster_settings(rows) {
        const found = rows.some((row) => row.name === "require_join_token" && row.value === "on");
        if (found === needsToken) return;
        needsToken = found;
        load().catch(() => {});
      },
    },
  };
}
