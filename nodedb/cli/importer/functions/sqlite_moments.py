"""Compares dates and times as SQLite does, which holds them as texts.

There ``2024-01-31 00:00:00.000`` is greater than ``2024-01-31 00:00:00``. Values of one spelling
compare as their times do; for others the translation must know how each is spelled.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final

from sqlglot import exp

from nodedb.cli.importer.expression_types import MOMENTS, TEXTS, alternatives
from nodedb.cli.importer.functions.writing import as_text, outer_node, written

if TYPE_CHECKING:
    from nodedb.cli.importer.expression_types import ExpressionKinds

_ORDERS: Final = {"gt": ">", "gte": ">=", "lt": "<", "lte": "<="}
_COMPARING: Final = (
    *(exp.GT, exp.GTE, exp.LT, exp.LTE, exp.Between, exp.EQ, exp.NEQ, exp.In, exp.Is),
    *(exp.NullSafeEQ, exp.NullSafeNEQ, exp.Nullif),
)
_SORTING: Final = (exp.Ordered, exp.Group, exp.Distinct, exp.Min, exp.Max, exp.Window)
_AS_TIMES: Final = "dates and times are compared by their values, however they were written"


def compare_as_spelled(node: Any, kinds: ExpressionKinds) -> Any:
    """Return what replaces a comparison, or convert its operands, or list that it differs."""
    _note_mixtures(node, kinds)
    values = [each for each in _compared(node) if not isinstance(each, (exp.Null, exp.Boolean))]
    moments = [each for each in values if kinds.of(each) in MOMENTS]
    if not moments or len(values) < 2:
        return None
    spellings = {kinds.spelling(each) for each in values}
    if len(spellings) == 1 and all(spellings):
        return None
    if (bounds := _bounds(node, kinds)) is not None:
        return bounds
    texts = [each for each in values if kinds.of(each) in TEXTS and not _is_numeral(each)]
    is_spelled = all(kinds.spelling(each) and each.arg_key != "query" for each in moments)
    if kinds.is_query and is_spelled and len(moments + texts) == len(values):
        for each in moments:
            each.replace(as_text(each, kinds))
    else:
        kinds.caveats.add(_AS_TIMES)
    return None


def _compared(node: Any) -> list[Any]:
    if isinstance(node, exp.Case) and node.this:
        return [node.this, *(branch.this for branch in node.args["ifs"])]
    return list(node.iter_expressions()) if isinstance(node, _COMPARING) else []


def _is_numeral(node: Any) -> bool:
    """Beside a date column SQLite makes a number of ``'2024'``, which is less than any text."""
    return bool(node.is_string and node.name.replace(".", "").isdigit())


def _note_mixtures(node: Any, kinds: ExpressionKinds) -> None:
    choices = alternatives(node)
    found = {"date" if v.is_string and ":" not in v.name else kinds.of(v) for v in choices}
    if found >= {"date", "timestamp"}:
        kinds.caveats.add("a date among timestamps stands for its midnight")
    if _matches_other_spellings(node, kinds):
        kinds.caveats.add(_AS_TIMES)
    outer = outer_node(node)
    is_sorted = isinstance(outer, _SORTING) or (
        isinstance(outer, exp.Select) and (outer.args.get("distinct") or outer.args.get("group"))
    )
    is_value = choices or isinstance(node, (exp.Column, exp.Alias))
    if is_sorted and is_value and kinds.of(node) in MOMENTS and not kinds.spelling(node):
        kinds.caveats.add(_AS_TIMES)


def _matches_other_spellings(node: Any, kinds: ExpressionKinds) -> bool:
    """Tell whether a join or a set operation does, which has no operands to convert."""
    if isinstance(node, exp.Join):
        return any(len(set(each)) > 1 or not all(each) for each in kinds.joined_spellings(node))
    if isinstance(node, exp.SetOperation) and node.args.get("distinct"):
        outputs = zip(node.selects, kinds.output_spellings(node), strict=False)
        return any(kinds.of(output) in MOMENTS and not spelling for output, spelling in outputs)
    return False


def _bounds(node: Any, kinds: ExpressionKinds) -> Any:
    """Translate a comparison by order without texts, so that an index can serve it."""
    if isinstance(node, exp.Between):
        low = _bound(node.this, ">=", node.args["low"], kinds)
        high = _bound(node.this, "<=", node.args["high"], kinds)
        return written("boolean", "({0} AND {1})", low, high) if low and high else None
    if node.key in _ORDERS:
        return _bound(node.this, _ORDERS[node.key], node.expression, kinds)
    return None


def _bound(left: Any, operator: str, right: Any, kinds: ExpressionKinds) -> Any:
    """If one spelling begins the other, then at equal times the longer one is the greater."""
    first, second = kinds.spelling(left), kinds.spelling(right)
    shorter, longer = sorted((first, second), key=len)
    if not shorter or not longer.startswith(shorter) or longer.endswith(("Z", "+00:00")):
        return None
    if first != second:
        operator = operator[0] + "=" * ((first == longer) == (operator[0] == ">"))
    kind = "timestamp" if "-" in longer else "time"
    sides = (
        written(kind, f"{kind} {{0}}", each) if each.is_string else each for each in (left, right)
    )
    return written("boolean", f"({{0}} {operator} {{1}})", *sides)
