"""Guesses the types in a query of MySQL or SQLite, as far as its translation depends on them.

A kind is one of: boolean, integer, numeric, float, text, citext, enum, date, timestamp, json,
json text (a scalar out of a document, which may be a number), or empty if it is not known.
"""

from __future__ import annotations

import re
from typing import TYPE_CHECKING, Any, Final

from sqlglot import exp

if TYPE_CHECKING:
    from collections.abc import Mapping

NUMBERS: Final = ("integer", "numeric", "float")
TEXTS: Final = ("text", "citext")
_KINDS: Final = {
    **dict.fromkeys(("smallint", "integer", "int", "bigint", "ubigint"), "integer"),
    **dict.fromkeys(("real", "double", "float"), "float"),
    **dict.fromkeys(("varchar", "character", "char", "text"), "text"),
    **dict.fromkeys(("timestamp", "timestamptz", "datetime"), "timestamp"),
    "decimal": "numeric",
    "jsonb": "json",
    **{name: name for name in ("boolean", "numeric", "citext", "enum", "date", "json")},
}
_BY_CLASS: Final[tuple[tuple[Any, str], ...]] = (
    ((exp.Predicate, exp.Connector, exp.Not, exp.Boolean, exp.RegexpLike, exp.Escape), "boolean"),
    ((exp.Count, exp.Length, exp.StrPosition, exp.IntDiv, exp.DateDiff), "integer"),
    ((exp.Year, exp.Month, exp.Day, exp.Extract, exp.DayOfWeek, exp.Quarter), "integer"),
    ((exp.BitwiseAnd, exp.BitwiseOr, exp.BitwiseXor, exp.RowNumber, exp.Rank), "integer"),
    ((exp.Concat, exp.ConcatWs, exp.DPipe, exp.Lower, exp.Upper, exp.Substring), "text"),
    ((exp.Pad, exp.Trim, exp.Left, exp.Right, exp.Replace, exp.TimeToStr, exp.GroupConcat), "text"),
    ((exp.CurrentDate, exp.TsOrDsToDate, exp.Date), "date"),
    ((exp.CurrentTimestamp, exp.TsOrDsToTimestamp, exp.UnixToTime), "timestamp"),
)
_AS_FIRST: Final = (
    *(exp.Paren, exp.Alias, exp.Neg, exp.Abs, exp.Max, exp.Min, exp.Sum, exp.Round, exp.Nullif),
    *(exp.Window, exp.Subquery, exp.Floor, exp.Ceil, exp.Filter, exp.Lag, exp.Lead),
)


def kind_of_type(name: str) -> str:
    """Return the kind of one of our types."""
    return _KINDS.get(re.split(r"[ (]", name.lower())[0], "")


def alternatives(node: Any) -> list[Any]:
    """Return the expressions of which a node gives one."""
    if isinstance(node, exp.Case):
        found = [*(branch.args["true"] for branch in node.args["ifs"]), node.args.get("default")]
    elif isinstance(node, exp.If) and not isinstance(node.parent, exp.Case):
        found = [node.args["true"], node.args.get("false")]
    elif isinstance(node, (exp.Coalesce, exp.Greatest, exp.Least)):
        found = [node.this, *node.expressions]
    else:
        found = []
    return [each for each in found if each is not None and not isinstance(each, exp.Null)]


class ExpressionKinds:
    """The kinds in one tree; ``own`` is the table of an expression that stands in no query."""

    def __init__(self, relations: Mapping[str, Mapping[str, str]], own: str) -> None:
        self._relations = relations
        self._own = own
        self._following: set[int] = set()

    def source_of(self, column: Any) -> Any:
        """Return a column's type by name, or the expression that a subquery has for it, or None."""
        for columns in self.visible(column):
            if column.name in columns:
                return columns[column.name]
        return None

    def visible(self, column: Any) -> list[Mapping[str, Any]]:
        """Return the columns of the relations that a column may be of, the nearest first."""
        found: list[Mapping[str, Any]] = []
        select = column.find_ancestor(exp.Select)
        while select is not None:
            for source in select.find_all(exp.Table, exp.Subquery):
                is_own = source.find_ancestor(exp.Select) is select
                if is_own and column.table in ("", source.alias_or_name):
                    found.append(self._columns(source))
            select = select.find_ancestor(exp.Select)
        return [*found, self._relations.get(self._own, {})]

    def _columns(self, source: Any) -> Mapping[str, Any]:
        if isinstance(source, exp.Table):
            named = [cte for cte in source.root().find_all(exp.CTE) if cte.alias == source.name]
            if not named:
                return self._relations.get(source.name, {})
            source = named[0]
        if not source.alias:
            return {}
        outputs = getattr(source.this, "selects", [])
        names = source.alias_column_names or [output.alias_or_name for output in outputs]
        return dict(zip(names, outputs, strict=False))

    def of(self, node: Any) -> str:
        """Return an expression's kind."""
        if node is None:
            return ""
        if "kind" in node.meta:
            return str(node.meta["kind"])
        if isinstance(node, exp.Column):
            return self._of_column(node)
        if isinstance(node, exp.Literal):
            return "text" if node.is_string else "integer" if node.is_int else "numeric"
        if isinstance(node, exp.Cast):
            return kind_of_type(node.to.this.name)
        if isinstance(node, exp.Select):
            return self.of(node.expressions[0])
        if isinstance(node, _AS_FIRST):
            return self.of(node.this)
        if isinstance(node, exp.Avg):
            return "float" if self.of(node.this) == "float" else "numeric"
        if isinstance(node, (exp.Add, exp.Sub, exp.Mul, exp.Div, exp.Mod)):
            return _widest([self.of(node.this), self.of(node.expression)])
        if choices := alternatives(node):
            return _widest([self.of(choice) for choice in choices])
        return next((kind for classes, kind in _BY_CLASS if isinstance(node, classes)), "")

    def _of_column(self, column: Any) -> str:
        source = self.source_of(column)
        if isinstance(source, str):
            return kind_of_type(source)
        if id(source) in self._following:
            return ""
        self._following.add(id(source))
        try:
            return self.of(source)
        finally:
            self._following.discard(id(source))

    def scale(self, node: Any) -> int | None:
        """Return how many decimal places MySQL gives an exact number, if that is known."""
        if self.of(node) in ("integer", "boolean"):
            return 0
        if isinstance(node, exp.Literal):
            return len(node.name.partition(".")[2])
        if isinstance(node, exp.Column):
            found = re.fullmatch(r"numeric\(\d+(?:, ?(\d+))?\)", str(self.source_of(node)))
            return int(found[1] or 0) if found else None
        if isinstance(node, (exp.Paren, exp.Neg, exp.Sum, exp.Min, exp.Max)):
            return self.scale(node.this)
        if isinstance(node, (exp.Add, exp.Sub, exp.Mul)):
            left, right = self.scale(node.this), self.scale(node.expression)
            if left is not None and right is not None:
                return left + right if isinstance(node, exp.Mul) else max(left, right)
        return None


def _widest(kinds: list[str]) -> str:
    order = ("citext", "timestamp", "date", "float", "numeric", "integer", "enum", "text")
    return next((kind for kind in order if kind in kinds), kinds[0])
