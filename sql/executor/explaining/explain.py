"""EXPLAIN: a physical plan as PostgreSQL's tree text or JSON, with actual counts under ANALYZE.

Source: PostgreSQL docs, "EXPLAIN", "Using EXPLAIN".
"""

from __future__ import annotations

from collections import defaultdict
from copy import copy
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any
from zlib import crc32

from sql.executor.columnar import REFUSAL, ColumnarNode
from sql.executor.cte import WithNode
from sql.executor.explaining.buffers import buffer_lines, buffer_properties
from sql.executor.explaining.deparse import Deparser
from sql.executor.explaining.formats import WRITERS, Properties, changed_texts, single_lines
from sql.executor.explaining.options import ExplainOptions
from sql.executor.explaining.space import space_line, space_properties
from sql.executor.foreign_scan import ForeignScanNode
from sql.executor.hierarchy import HierarchyNode
from sql.executor.joins.hash_join import HashJoinNode
from sql.executor.joins.join import IndexJoinNode, NestedLoopNode
from sql.executor.joins.lookup import LookupNode
from sql.executor.node import INSTRUMENTATION, NOTES, Measure, PlanNode
from sql.executor.scan import (
    OneRowNode,
    SequenceScanNode,
    StageNode,
    TableScanNode,
    VirtualScanNode,
)
from sql.executor.searches.nearest import ProposedScanNode, RoundsNode
from sql.executor.searches.search import SearchScanNode, ShownNode
from sql.executor.writes.instead import RuleNode
from sql.executor.writes.modify import ModifyNode
from sql.executor.writes.triggers import TRIGGER_TIMES
from sql.versions import Change

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from sql.executor.explaining.extras import Serialization
    from sql.functions.context import ExecutionContext

_JOIN_TYPES = {
    "inner": "Inner",
    "left": "Left",
    "right": "Right",
    "full": "Full",
    "semi": "Semi",
    "anti": "Anti",
}


_REMOVED = "Subplans Removed"
_FILTERED = "Rows Removed by Filter"
_LISTS = frozenset(("Sort Key", "Presorted Key", "Group Key"))
_DETAIL_RANK = {
    "Output": 0,
    "Group Key": 1,
    "Index Cond": 2,
    "Recheck Cond": 2,
    "Order By": 3,
    "Filter": 8,
    _FILTERED: 9,
    "Remote SQL": 10,
    "Remote SQL for Few Keys": 11,
    "Batch Size": 11,
    "Foreign File": 10,
    "Foreign File Size": 11,
}


def count_rows(context: ExecutionContext) -> None:
    """Have the plan that is about to run keep what EXPLAIN ANALYZE shows."""
    context.cache[INSTRUMENTATION] = {}
    context.cache[TRIGGER_TIMES] = defaultdict(Measure)


async def explain_lines(plan: Any, options: ExplainOptions, context: ExecutionContext) -> list[str]:
    """Return EXPLAIN's output lines; with ``analyze`` the statement runs first."""
    execution_us = await run_measured(plan, context) if options.analyze else 0
    return described_lines(plan, options, context, execution_us)


async def run_measured(
    plan: Any, context: ExecutionContext, serialization: Serialization | None = None
) -> int:
    """Run a plan for EXPLAIN ANALYZE, and return how many microseconds that took."""
    count_rows(context)
    started = context.clock()
    execution = plan.open(context)
    try:
        while rows := await execution.next_batch():
            if serialization is not None:
                serialization.add(rows)
            await context.checkpoint()
    finally:
        execution.close()
    return context.clock() - started


def described_lines(
    plan: Any,
    options: ExplainOptions,
    context: ExecutionContext,
    execution_us: int,
    more: Properties | None = None,
) -> list[str]:
    """Return the lines of a plan; with ``analyze``, of one that has run and counted its rows.

    The formats for programs end with the properties in ``more``.
    """
    if options.format != "text":
        properties = _properties(plan, options, context, execution_us)
        return WRITERS[options.format](properties | (more or {}))
    lines = tree_lines(plan, options, context)
    if size := options.plan_kilobytes:
        lines += "Planning:", f"  Memory: used={size}kB  allocated={size}kB"
    if options.summary:
        lines.append(f"Planning Time: {options.planning_us / 1000:.3f} ms")
    if options.analyze:
        lines += _trigger_lines(_triggers(context, options))
    if options.serialization is not None:
        lines.append(options.serialization.line(timing=options.timing))
    if options.analyze and options.summary:
        lines.append(f"Execution Time: {execution_us / 1000:.3f} ms")
    return lines


def _triggers(context: ExecutionContext, options: ExplainOptions) -> list[Properties]:
    """Return what is known of the triggers that have fired."""
    return [
        {"Trigger Name": name, "Relation": relation}
        | ({"Time": round(measure.total_us / 1000, 3)} if options.timing else {})
        | {"Calls": measure.loops}
        for (relation, name), measure in sorted(context.cache[TRIGGER_TIMES].items())
    ]


def _trigger_lines(triggers: list[Properties]) -> Iterator[str]:
    has_several = len({each["Relation"] for each in triggers}) > 1
    for each in triggers:
        relation = f" on {each['Relation']}" if has_several else ""
        time = f" time={each['Time']:.3f}" if "Time" in each else ""
        yield f"Trigger {each['Trigger Name']}{relation}:{time} calls={each['Calls']}"


def logged_lines(
    plan: Any,
    options: ExplainOptions,
    context: ExecutionContext,
    query: dict[str, str],
    hide: Callable[[str], str] | None,
) -> list[str]:
    """Return the lines of a plan that has run, behind what is said of its query.

    ``hide`` takes out of a text of the plan what must not be seen.
    """
    measured = context if options.analyze else None
    if options.format == "text":
        lines = tree_lines(plan, options, measured)
        said = [f"{name}: {text}" for name, text in query.items()]
        return said + (lines if hide is None else [hide(line) for line in lines])
    tree = _entry(plan.root, _deparser(plan, options), options, context)
    measures = None if measured is None else measured.cache.get(INSTRUMENTATION)
    properties = _node_properties(tree, "", options, measures)
    if hide is not None:
        properties = changed_texts(properties, hide)
    return single_lines(options.format, {**query, "Plan": properties})


def text_and_tree(
    plan: Any, context: ExecutionContext | None, hide: Callable[[str], str]
) -> tuple[str, list[Properties]]:
    """Return what plain EXPLAIN shows, as text and for JSON; ``hide`` as in ``logged_lines``."""
    options = ExplainOptions()
    tree = _entry(plan.root, _deparser(plan, options), options, context)
    lines: list[str] = []
    _write(tree, lines, 0, "", options, None)
    properties = changed_texts(_node_properties(tree, "", options, None), hide)
    return "\n".join(map(hide, lines)), [{"Plan": properties}]


def outline_of(root: PlanNode) -> tuple[int, bool]:
    """Return a number that plans share if they have the same steps, whatever their values.

    Also tell whether the plan chooses partitions, which can be shown only with an execution.
    """
    nodes, titles, chooses_partitions = [root], [], False
    seen = {id(root)}
    while nodes:
        node = nodes.pop()
        titles.append(node.title() + getattr(node, "index_join_name", ""))
        below = [*node.children]
        if node.sub_plans:
            below += [sub_plan.node for sub_plan in node.sub_plans]
        if isinstance(node, WithNode):
            below += [definition.node for definition in node.definitions]
        elif isinstance(node, HierarchyNode):
            # Partitions are planned as they are read, so the cost's magnitude stands for them.
            titles.append(str(len(f"{node.total_cost:.0f}")))
            chooses_partitions = True
        for each in below:
            if id(each) not in seen:
                seen.add(id(each))
                nodes.append(each)
    return crc32("\n".join(titles).encode()), chooses_partitions


@dataclass(slots=True)
class ExplainEntry:
    """A node as EXPLAIN shows it: stages that only compute have melted into their input."""

    node: PlanNode
    title: str
    details: list[tuple[str, str]]
    children: list[tuple[str, ExplainEntry]]
    space_of: PlanNode | None = None
    """Whose memory and disk are shown here."""
    output: tuple[str, ...] = ()
    """Its columns, under VERBOSE. sqlx finds by them which of a query's may be NULL."""
    melted: tuple[PlanNode, ...] = ()
    """The filters and look-ups above the node that are shown as a part of it, outermost first."""

    def measure(self, measures: Any) -> Measure:
        """Return the counts to show: what has left the outermost part, and what all removed."""
        parts = [measures.get(id(node)) or Measure() for node in (*self.melted, self.node)]
        whole = copy(parts[0])
        whole.removed = sum(part.removed for part in parts)
        return whole


def tree_lines(plan: Any, options: ExplainOptions, context: ExecutionContext | None) -> list[str]:
    """Return the plan tree's lines."""
    measures = None if context is None else context.cache.get(INSTRUMENTATION)
    lines: list[str] = []
    for root in plan.root.children if isinstance(plan.root, RuleNode) else (plan.root,):
        if lines:
            lines.append("")
        tree = _entry(root, _deparser(plan, options), options, context)
        _write(tree, lines, 0, "", options, measures)
    return lines or ["Query rewrites to nothing"]


def _deparser(plan: Any, options: ExplainOptions) -> Deparser:
    relations = {n.rpartition(".")[0] for n in plan.names.values() if isinstance(n, str)}
    return Deparser(plan.names, qualify=options.verbose or len(relations) > 1)


def _entry(
    node: PlanNode, deparser: Deparser, options: ExplainOptions, context: ExecutionContext | None
) -> ExplainEntry:
    details: list[tuple[str, str]] = []
    children: list[tuple[str, ExplainEntry]] = []
    definitions: list[tuple[str, ExplainEntry]] = []
    sub_plans: list[Any] = []
    melted: list[PlanNode] = []
    layout = node.layout
    while True:
        details += [(label, _detail(label, value, deparser)) for label, value in node.details]
        sub_plans += node.sub_plans
        if isinstance(node, WithNode):
            for definition in node.definitions:
                definitions.append(  # noqa: PERF401
                    (f"CTE {definition.name}", _entry(definition.node, deparser, options, context))
                )
            node = node.children[0]
        elif node.children and isinstance(node.children[0], RoundsNode):
            # Its sort orders a few rows: to a reader the scan below gives them in order.
            details = [detail for detail in details if detail[0] != "Sort Key"]
            node = node.children[0]
        elif isinstance(node, (LookupNode, RoundsNode)) or (
            type(node) is StageNode and not isinstance(node.children[0], OneRowNode)
        ):
            if isinstance(node, LookupNode) or (isinstance(node, StageNode) and node.filters):
                melted.append(node)
            node = node.children[0]
        else:
            break
    for number, child in enumerate(node.children):
        entry = _entry(child, deparser, options, context)
        if isinstance(node, HashJoinNode) and number == 1:
            entry = ExplainEntry(child, "Hash", [], [("", entry)], node, entry.output)
        elif isinstance(node, IndexJoinNode) and number == 1:
            entry.title = _inner_index_title(child)
        elif isinstance(node, NestedLoopNode) and number == 1 and entry.children:
            entry = ExplainEntry(child, "Materialize", [], [("", entry)], None, entry.output)
        children.append(("", entry))
    if isinstance(node, HierarchyNode) and context is not None:
        shown = node.choice.candidates if options.generic_plan else node.shown(context)
        if removed := len(node.choice.candidates) - len(shown):
            details.append((_REMOVED, str(removed)))
        for number in shown:
            part = node.source.part(number, context)
            own = deparser.knowing(part.names)
            children.append(("", _entry(part.node, own, options, context)))
    seen: set[int] = set()
    for sub_plan in sub_plans:
        if id(sub_plan) not in seen:
            seen.add(id(sub_plan))
            label = _sub_plan_label(sub_plan, options)
            definitions.append((label, _entry(sub_plan.node, deparser, options, context)))
    has_output = options.verbose and not isinstance(node, ModifyNode)
    output = tuple(map(deparser.column_name, layout)) if has_output else ()
    if isinstance(node, ForeignScanNode):
        details += node.shown(verbose=options.verbose)
    elif options.verbose and isinstance(node, ModifyNode):
        details += node.foreign_details()
    elif isinstance(node, ColumnarNode) and context is not None:
        details += node.part_details(context)
    space_of = None if isinstance(node, HashJoinNode) else node
    below = definitions + children
    return ExplainEntry(node, node.title(), details, below, space_of, output, tuple(melted))


def _sub_plan_label(sub_plan: Any, options: ExplainOptions) -> str:
    if sub_plan.correlated or sub_plan.kind in {"any", "all"}:
        return f"SubPlan {sub_plan.number}"
    if Change.EXPLAIN_BARE_INIT_PLANS in options.changes:
        return f"InitPlan {sub_plan.number}"
    return f"InitPlan {sub_plan.number} (returns ${sub_plan.number - 1})"


def _inner_index_title(child: PlanNode) -> str:
    name = getattr(child, "index_join_name", "") or ""
    if isinstance(child, TableScanNode):
        alias = "" if child.alias in {"", child.table.name} else f" {child.alias}"
        return f"Index Scan using {name or child.index_name()} on {child.table.name}{alias}"
    return child.title()


def _detail(label: str, value: Any, deparser: Deparser) -> str:
    if isinstance(value, str):
        return value
    if label in _LISTS:
        return deparser.list(value)
    return deparser.conditions(value)


def _write(
    entry: ExplainEntry,
    lines: list[str],
    column: int,
    label: str,
    options: ExplainOptions,
    measures: Any,
) -> None:
    """Write a node whose title begins at ``column``."""
    arrow = "" if column == 0 else "->  "
    if label:
        lines.append(" " * (column - 6) + label)
    counts = None if measures is None else entry.measure(measures)
    numbers = _numbers(entry.node, options, counts)
    lines.append(" " * (column - len(arrow)) + arrow + entry.title + numbers)
    margin = " " * (column + 2)
    details = _details(entry, measures)
    if counts is not None and counts.removed and "Filter" in dict(details):
        details.append((_FILTERED, str(_removed_per_loop(counts))))
    details.sort(key=lambda detail: _DETAIL_RANK.get(detail[0], 5))
    lines += [f"{margin}{name}: {text}" for name, text in details]
    if entry.space_of is not None and measures is not None:
        measure = measures.get(id(entry.space_of))
        if measure is not None and (line := space_line(entry.space_of, measure)):
            lines.append(margin + line)
    if counts is not None and counts.loops:
        lines += [margin + line for line in buffer_lines(options, counts)]
    for name, child in entry.children:
        _write(child, lines, column + (8 if name else 6), name, options, measures)


def _details(entry: ExplainEntry, measures: Any) -> list[tuple[str, str]]:
    """Return what stands below a node, with what only its execution has shown."""
    details = [("Output", ", ".join(entry.output))] if entry.output else []
    details += entry.details
    if measures is None:
        return details
    for node in (*entry.melted, entry.node):
        details += measures.get((id(node), NOTES), {}).items()
    refusal = measures.get((id(entry.node), REFUSAL))
    return details if refusal is None else [*details, (REFUSAL, refusal)]


def _removed_per_loop(measure: Measure) -> int:
    return round(measure.removed / max(1, measure.loops))


def _numbers(node: PlanNode, options: ExplainOptions, measure: Measure | None) -> str:
    parts = []
    if options.costs:
        parts.append(
            f"(cost={node.startup_cost:.2f}..{node.total_cost:.2f} "
            f"rows={max(1, round(node.rows)):d} width={node.width})"
        )
    if options.analyze and measure is not None:
        if not measure.loops:
            parts.append("(never executed)")
        else:
            loops = measure.loops
            timing = ""
            if options.timing:
                first, total = measure.first_us / 1000 / loops, measure.total_us / 1000 / loops
                timing = f"time={first:.3f}..{total:.3f} "
            digits = 2 if Change.EXPLAIN_FRACTIONAL_ROWS in options.changes else 0
            parts.append(f"(actual {timing}rows={measure.rows / loops:.{digits}f} loops={loops})")
    return ("  " if options.costs else " ") + " ".join(parts) if parts else ""


def _properties(
    plan: Any, options: ExplainOptions, context: ExecutionContext, execution_us: int
) -> Properties:
    tree = _entry(plan.root, _deparser(plan, options), options, context)
    measures = context.cache.get(INSTRUMENTATION)
    result: dict[str, Any] = {"Plan": _node_properties(tree, "", options, measures)}
    size, no_reads = options.plan_kilobytes, buffer_properties(options)
    if size or no_reads:
        memory = {"Memory Used": size, "Memory Allocated": size} if size else {}
        result["Planning"] = no_reads | memory
    if options.summary:
        result["Planning Time"] = round(options.planning_us / 1000, 3)
    if options.analyze:
        result["Triggers"] = _triggers(context, options)
    if options.serialization is not None:
        result["Serialization"] = options.serialization.properties(timing=options.timing) | no_reads
    if options.analyze and options.summary:
        result["Execution Time"] = round(execution_us / 1000, 3)
    return result


def _scan_properties(node: TableScanNode, title: str) -> Properties:
    if node.is_bitmap:
        return {"Index Name": node.index_name()}
    found: Properties = {"Relation Name": node.table.name, "Alias": node.alias or node.table.name}
    return _index_properties(title, "Backward" if node.reverse else "Forward") | found


def _virtual_properties(node: VirtualScanNode, title: str) -> Properties:
    found: Properties = {"Relation Name": node.table.name, "Alias": node.alias or node.table.name}
    return _index_properties(title, "Forward") | found


def _index_properties(title: str, direction: str) -> Properties:
    name = title.partition(" using ")[2].partition(" on ")[0]
    return {"Scan Direction": direction, "Index Name": name} if name else {}


def _node_properties(
    entry: ExplainEntry, label: str, options: ExplainOptions, measures: Any, place: str = ""
) -> dict[str, Any]:
    node = entry.node
    title = entry.title
    name = title.partition(" on ")[0].partition(" using ")[0]
    out: dict[str, Any] = {"Node Type": name.removesuffix(" Backward")}
    kind = getattr(node, "kind", None) if title != "Hash" else None
    if kind is not None:
        method = getattr(node, "method", "Nested Loop")
        out["Node Type"] = "Hash Join" if method == "Hash" else method
    if isinstance(node, ModifyNode):
        out["Node Type"], out["Operation"] = "ModifyTable", node.verb
    if isinstance(node, ColumnarNode) and title != "Hash":
        out["Node Type"], out["Custom Plan Provider"] = node.name, "Columnar"
    if label:
        place = "SubPlan" if label.startswith("SubPlan") else "InitPlan"
    if place:
        out["Parent Relationship"] = place
    if label:
        out["Subplan Name"] = label
    out["Parallel Aware"] = False
    out["Async Capable"] = False
    if kind is not None:
        out["Join Type"] = _JOIN_TYPES[kind]
    if isinstance(node, TableScanNode) and title != "Hash":
        out |= _scan_properties(node, title)
    elif isinstance(node, VirtualScanNode) and title != "Hash":
        out |= _virtual_properties(node, title)
    elif isinstance(node, SequenceScanNode) and title != "Hash":
        out |= dict.fromkeys(("Relation Name", "Alias"), node.sequence.name)
    elif isinstance(node, ForeignScanNode) and title != "Hash":
        out["Node Type"], out["Operation"] = node.name, node.verb.replace("Scan", "Select")
        out |= {"Relation Name": node.query.table.name, "Alias": node.alias}
    elif isinstance(node, SearchScanNode | ShownNode | ProposedScanNode) and title != "Hash":
        out |= node.properties()
    if options.costs:
        out |= {
            "Startup Cost": round(node.startup_cost, 2),
            "Total Cost": round(node.total_cost, 2),
            "Plan Rows": max(1, round(node.rows)),
            "Plan Width": node.width,
        }
    if options.analyze and measures is not None:
        measure = entry.measure(measures)
        loops = max(1, measure.loops)
        if options.timing:
            out["Actual Startup Time"] = round(measure.first_us / 1000 / loops, 3)
            out["Actual Total Time"] = round(measure.total_us / 1000 / loops, 3)
        digits = 2 if Change.EXPLAIN_FRACTIONAL_ROWS in options.changes else None
        out["Actual Rows"] = round(measure.rows / loops, digits)
        out["Actual Loops"] = measure.loops
        if entry.space_of is not None and id(entry.space_of) in measures:
            out |= space_properties(entry.space_of, measures[id(entry.space_of)])
    if Change.EXPLAIN_DISABLED in options.changes:
        out["Disabled"] = False
    for name, text in _details(entry, measures):
        out[name] = text.split(", ") if name in _LISTS else text
    if "Filter" in out and options.analyze and measures is not None:
        out[_FILTERED] = _removed_per_loop(entry.measure(measures))
    if entry.output:
        out["Output"] = list(entry.output)
    if isinstance(node, HierarchyNode) and title != "Hash":
        out[_REMOVED] = int(out.get(_REMOVED, 0))
    out |= buffer_properties(options, None if measures is None else entry.measure(measures))
    has_sides = len(entry.children) < 3 and (title == "Hash" or _REMOVED not in out)
    places = iter(("Outer", "Inner") if has_sides else ())
    plans = [
        _node_properties(child, name, options, measures, "" if name else next(places, "Member"))
        for name, child in entry.children
    ]
    if plans:
        out["Plans"] = plans
    return out
