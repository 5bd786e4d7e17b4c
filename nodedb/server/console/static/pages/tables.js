// The tables of a database, with their sizes and their use.

import { h, number } from "../format.js";
import { databaseChoice, figure, figures } from "../parts.js";
import { qualified, sizeColumn, sizeOf, takeSizes, totalText } from "../sizes.js";
import { Table } from "../table.js";

function sized(row) {
  const [own, isGuess] = sizeOf([row.oid], row.bytes);
  const [ofIndexes] = sizeOf(row.index_oids, row.index_bytes);
  const { rows, seq_scans, index_scans, writes, unused_indexes } = row;
  const total = own === null ? null : own + ofIndexes;
  return { name: qualified(row.schema, row.name), oid: row.oid, own, ofIndexes, total, isGuess, rows, seq_scans, index_scans, writes, unused_indexes };
}

export function open(context) {
  const unused = (text) => h("a", { href: `/console/indexes?show=unused&database=${encodeURIComponent(context.database)}` }, text);
  const table = new Table({
    caption: "Bytes of one replica; rows as the statistics have them; use since the nodes started",
    columns: [
      { name: "name", label: "Table", className: "name" },
      { name: "rows", label: "Rows", isNumber: true },
      sizeColumn("total", "Size"),
      sizeColumn("own", "Of rows"),
      sizeColumn("ofIndexes", "Of indexes"),
      { name: "seq_scans", label: "Full scans", isNumber: true },
      { name: "index_scans", label: "Index scans", isNumber: true },
      { name: "writes", label: "Rows written", isNumber: true },
      { name: "unused_indexes", label: "Unused indexes", isNumber: true, text: (row) => number(row.unused_indexes || null), node: (row, text) => unused(text) },
    ],
    key: (row) => row.oid,
    sort: "-total",
    empty: "This database has no tables.",
    filter: true,
    step: 30,
  });
  const shown = { count: figure("Tables"), rows: figure("Rows"), total: figure("Size"), indexes: figure("Of it indexes") };
  let tables = [];
  const show = () => {
    const rows = tables.map(sized);
    table.update(rows);
    shown.count.set(number(rows.length));
    shown.rows.set(number(rows.reduce((sum, row) => sum + row.rows, 0)));
    shown.total.set(totalText(rows, "total"));
    shown.indexes.set(totalText(rows, "ofIndexes"));
  };
  return {
    sections: ["tables"],
    late: ["sizes"],
    controls: databaseChoice(context),
    elements: [figures(shown), table.element],
    tables: { tables: table },
    show: {
      tables(rows) {
        tables = rows;
        show();
      },
      sizes(rows) {
        takeSizes(rows);
        show();
      },
    },
  };
}
