// The indexes of a database, and which of them nothing reads.

import { h, number, state } from "../format.js";
import { choice, databaseChoice, figure, figures } from "../parts.js";
import { qualified, sizeColumn, sizeOf, takeSizes, totalText } from "../sizes.js";
import { Table } from "../table.js";

function sized(row) {
  const [size, isGuess] = sizeOf([row.oid], row.bytes);
  const use = row.is_unused ? "unused" : !row.is_valid ? "not built" : row.scans ? "used" : "constraint";
  const method = `${row.is_unique ? "unique " : ""}${row.method}`;
  return { oid: row.oid, name: row.name, table: qualified(row.schema, row.table), method, size, isGuess, scans: row.scans, use };
}

const kinds = { unused: "doubtful", used: "good" };

export function open(context) {
  const table = new Table({
    caption: "Unused: not read since the nodes started, and behind no constraint. A primary key is its table, and not listed.",
    columns: [
      { name: "name", label: "Index", className: "name" },
      { name: "table", label: "Table", className: "name" },
      { name: "method", label: "Kind" },
      sizeColumn("size", "Size"),
      { name: "scans", label: "Scans", isNumber: true },
      { name: "use", label: "Use", node: (row, text) => state(text, kinds[text] ?? "quiet") },
    ],
    key: (row) => row.oid,
    sort: "-size",
    empty: "There is no such index.",
    filter: true,
    step: 30,
  });
  const shown = { count: figure("Indexes"), size: figure("Size"), unused: figure("Unused"), wasted: figure("Size of the unused") };
  let [indexes, wanted] = [[], context.parameters.get("show") === "unused" ? "unused" : "all"];
  const show = () => {
    const rows = indexes.map(sized);
    const unused = rows.filter((row) => row.use === "unused");
    table.update(wanted === "all" ? rows : unused);
    shown.count.set(number(rows.length));
    shown.size.set(totalText(rows, "size"));
    shown.unused.set(number(unused.length));
    shown.wasted.set(totalText(unused, "size"));
  };
  const choose = (value) => {
    wanted = value;
    show();
  };
  return {
    sections: ["indexes"],
    late: ["sizes"],
    controls: h("div", { className: "buttons" }, choice("show", "Show", [["all", "All"], ["unused", "Unused"]], wanted, choose), databaseChoice(context)),
    elements: [figures(shown), table.element],
    tables: { indexes: table },
    show: {
      indexes(rows) {
        indexes = rows;
        show();
      },
      sizes(rows) {
        takeSizes(rows);
        show();
      },
    },
  };
}
