// What the cluster spends its time on.

import { statementTable } from "../statement_table.js";

export function open() {
  const table = statementTable({
    caption: "The 500 that took the longest together, summed over all nodes, constants taken out",
    sort: "-total_ms",
    empty: "No statements yet.",
    filter: true,
    step: 30,
  });
  return { sections: ["statements"], elements: [table.element], tables: { statements: table }, show: { statements: (rows) => table.update(rows) } };
}
