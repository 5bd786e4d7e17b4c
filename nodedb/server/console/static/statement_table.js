// The table of statements, summed over the cluster. Each row leads to its plans and its advice.

import { tell } from "./dialog.js";
import { bytes, h, milliseconds, state } from "./format.js";
import { button, code } from "./parts.js";
import { statementDetail } from "./statement_detail.js";
import { Table } from "./table.js";

const key = (row) => JSON.stringify([row.usename, row.datname, row.statement_id]);
const count = (name, label) => ({ name, label, isNumber: true });
const time = (name, label) => ({ ...count(name, label), text: (row) => milliseconds(row[name]) });

const statement = {
  name: "query",
  label: "Statement",
  className: "wide",
  text: (row) => `${row.query} ${row.advice.length}`,
  node: (row) => h("span", {}, code(row.query), " ", h("span", { className: "note below" }, `${row.usename ?? ""} in ${row.datname ?? ""} `, row.advice.length ? state("missing index", "doubtful") : null)),
};

const figures = [
  count("calls", "Count"),
  time("total_ms", "Together"),
  time("mean_ms", "Mean"),
  time("p99_ms", "99 % within"),
  time("cpu_ms", "CPU"),
  time("lock_wait_ms", "Lock waits"),
  { ...count("disk_read_bytes", "From disk"), text: (row) => bytes(row.disk_read_bytes) },
  count("rows_read", "Rows read"),
  count("rows", "Rows"),
];

/** Returns the `table`, and what shows the rows of a section of statements and of "index_advice" in it. */
export function statementTable({ showsLongest = false, ...options }) {
  let statements = null;
  let advice = [];
  // A button outlives the row that it was made for, so it looks for the newest figures.
  const open = (row) => tell("Statement", statementDetail(table.rows.find((each) => key(each) === key(row))));
  const node = (row) => button("Plan", `Plan of ${row.query.slice(0, 60)}`, () => open(row));
  const detail = { name: "detail", label: "Details", isFixed: true, text: (row) => row.statement_id, node };
  const shown = figures.map((column) => (showsLongest && column.name === "p99_ms" ? time("max_ms", "Longest") : column));
  const table = new Table({ columns: [statement, ...shown, detail], key, ...options });
  const update = () => statements && table.update(statements.map((row) => ({ ...row, advice: advice.filter((each) => key(each) === key(row)) })));
  return {
    table,
    showStatements(rows) {
      statements = rows;
      update();
    },
    showAdvice(rows) {
      advice = rows;
      update();
    },
  };
}
