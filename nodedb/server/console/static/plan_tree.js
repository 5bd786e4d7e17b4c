// EXPLAIN (FORMAT JSON) as a tree, each step with its own share of the time, or of the cost.

import { h, milliseconds, number, plural, state } from "./format.js";
import { bar } from "./parts.js";

const MISJUDGED = 10;
const FEW_ROWS = 100;
// What the line of a step says already, or says nothing here.
const told = /^(Plans|Node Type|Parent Relationship|Parallel Aware|Async Capable|Relation Name|Index Name|Alias|Join Type|Operation|Subplan Name|Scan Direction|(Startup|Total) Cost|Plan .*|Actual .*)$/;

const hasRun = (step) => "Actual Total Time" in step;
const weight = (step) => (hasRun(step) ? step["Actual Total Time"] * step["Actual Loops"] : step["Total Cost"]);
const ownWeight = (step) => Math.max(0, (step.Plans ?? []).reduce((left, below) => left - weight(below), weight(step)));
const allWeight = (step) => (step.Plans ?? []).reduce((sum, below) => sum + allWeight(below), ownWeight(step));

function title(step) {
  const alias = step.Alias && step.Alias !== step["Relation Name"] ? step.Alias : "";
  const on = [step["Relation Name"], alias].filter(Boolean).join(" ");
  const more = [step["Join Type"]?.toLowerCase(), step["Index Name"] && `using ${step["Index Name"]}`, on && `on ${on}`];
  const name = step["Subplan Name"] ? `${step["Subplan Name"]}: ` : "";
  return h("span", {}, name, h("strong", {}, step.Operation ?? step["Node Type"]), " ", more.filter(Boolean).join(" "));
}

/** Below a limit, fewer rows than expected are no misjudgement. */
function rows(step, isLimited) {
  const [expected, found, loops] = [step["Plan Rows"], step["Actual Rows"], step["Actual Loops"]];
  if (!hasRun(step)) return `about ${plural(expected, "row")}`;
  if (loops === 0) return "never run";
  const words = `${plural(found, "row")}${loops > 1 ? ` × ${number(loops)}` : ""}, expected ${number(expected)}`;
  const [less, more] = [Math.min(expected, found), Math.max(expected, found)];
  if (isLimited && found < expected) return words;
  return more > FEW_ROWS && more > MISJUDGED * less ? state(words, "doubtful") : words;
}

function item(step, total, isLimited = false) {
  const own = ownWeight(step);
  const details = Object.entries(step)
    .filter(([name, value]) => !told.test(name) && value !== 0)
    .map(([name, value]) => h("span", {}, `${name}: `, h("code", {}, [value].flat().map((each) => (typeof each === "object" ? JSON.stringify(each) : each)).join(", "))));
  const line = h(
    "div",
    { className: "step" },
    h("div", {}, title(step), h("p", { className: "note" }, details)),
    h("span", { className: "rows" }, rows(step, isLimited)),
    bar(hasRun(step) ? milliseconds(own) : `cost ${number(own)}`, total ? own / total : 0),
  );
  return h("li", {}, line, step.Plans ? h("ul", {}, step.Plans.map((below) => item(below, total, isLimited || step["Node Type"] === "Limit"))) : null);
}

/** Returns an element; `explained` is what EXPLAIN has answered. */
export function planTree(explained) {
  const parts = explained.map(({ Plan: top, Note: reason, "Planning Time": planning, "Execution Time": execution }) => {
    if (top === undefined) return h("p", { className: "note" }, reason ?? "This statement has no plan.");
    const times = execution === undefined ? "" : `Planned in ${milliseconds(planning)}, run in ${milliseconds(execution)}. `;
    const note = `${times}A bar is a step's own ${hasRun(top) ? "time" : "cost"}, without the steps below it.`;
    return [h("ul", { className: "plan", ariaLabel: "Steps of the plan" }, item(top, allWeight(top))), h("p", { className: "note" }, note)];
  });
  return h("div", {}, parts);
}
