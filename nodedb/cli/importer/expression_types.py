"""Guesses the types in a query of MySQL or SQLite, as far as its translation depends on them.

A kind is one of: boolean, integer, numeric, float, text, citext, enum, date, time, timestamp, json,
json text (a scalar out of a document, which may be a number), days or seconds (intervals), or empty
if it is not known.
"""

from __future__ import annotations

import re
from typing import TYPE_CHECKING, Any, Final

from sqlglot import exp

from nodedb.cli.importer.spellings import SPELLING_OF, spelling_of

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping

NUMBERS: Final = ("integer", "numeric", "float")
TEXTS: Final = ("text", "citext")
MOMENTS: Final = ("date", "time", "timestamp")
_KINDS: Final = {
    **dict.fromkeys(("smallint", "integer", "int", "bigint", "ubigint"), "integer"),
    **dict.fromkeys(("real", "double", "float"), "float"),
    **dict.fromkeys(("varchar", "character", "char", "text"), "text"),
    **dict.fromkeys(("timestamp", "timestamptz", "datetime"), "timestamp"),
    "decimal": "numeric",
    "jsonb": "json",
    **{name: name for name in ("boolean", "numeric", "citext", "enum", "date", "time", "json")},
}
_BY_CLASS: Final[tuple[tuple[Any, str], ...]] = (
    ((exp.Predicate, exp.Connector, exp.Not, exp.Boolean, exp.RegexpLike, exp.Escape), "boolean"),
    ((exp.Count, exp.Length, exp.StrPosition, exp.IntDiv, exp.DateDiff), "integer"),
    ((exp.Year, exp.Month, exp.Day, exp.Extract, exp.DayOfWeek, exp.Quarter), "integer"),
    ((exp.BitwiseAnd, exp.BitwiseOr, exp.BitwiseXor, exp.RowNumber, exp.Rank), "integer"),
    ((exp.Concat, exp.ConcatWs, exp.DPipe, exp.Lower, exp.Upper, exp.Substring), "text"),
    ((exp.Pad, exp.Trim, exp.Left, exp.Right, exp.Replace, exp.TimeToStr, exp.GroupConcat), "text"),
    ((exp.Repeat, exp.Reverse, exp.Space, exp.MD5, exp.RegexpReplace), "text"),
    ((exp.DenseRank, exp.Ntile, exp.Sign, exp.Ascii, exp.BitLength), "integer"),
    ((exp.Pow, exp.Exp, exp.Pi, exp.Sin, exp.Cos, exp.Tan, exp.Atan, exp.Atan2), "float"),
    ((exp.Degrees, exp.Radians, exp.PercentRank, exp.CumeDist), "float"),
    (
        (exp.LastDay, exp.UtcDate, exp.StrToDate, exp.CurrentDate, exp.TsOrDsToDate, exp.Date),
        "date",
    ),
    ((exp.CurrentTimestamp, exp.TsOrDsToTimestamp, exp.Timestamp, exp.StrToTime), "timestamp"),
)
_AS_FIRST: Final = (
    *(exp.Paren, exp.Alias, exp.Neg, exp.Abs, exp.Max, exp.Min, exp.Sum, exp.Round, exp.Nullif),
    *(exp.Window, exp.Subquery, exp.Floor, exp.Ceil, exp.Filter, exp.Lag, exp.Lead),
    *(exp.Trunc, exp.FirstValue, exp.LastValue, exp.NthValue),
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

    def __init__(self, relations: Mapping[str, Mapping[str, str]], own: str, dialect: str) -> None:
        self.is_mysql = dialect == "mysql"
        self.caveats: set[str] = set()
        """How the translation of this tree answers differently from its source."""
        self.is_query = not own
        """MySQL forgives a query the bad values for which it would refuse a row."""
        self.is_index_key = False
        self._relations = relations
        self._own = own
        self._following: set[int] = set()

    def source_of(self, column: Any) -> Any:
        """Return a column's type by name, or the expression that a subquery has for it, or None."""
        for columns in self.visible(column):
            if column.name in columns:
                return columns[column.name]
        return None

    def declared(self, node: Any) -> str:
        """Return the type of a table's or view's column, and an empty string for anything else."""
        source = self.source_of(node) if isinstance(node, exp.Column) else None
        return source if isinstance(source, str) else ""

    def has_fractions(self, node: Any) -> bool:
        """Tell whether a time is known to have fractions of a second."""
        is_fine = re.match(r"time\w*+(?!\(0\))", self.declared(node))
        return bool(is_fine or node.meta.get("has fractions"))

    def note_parsing(self, node: Any) -> None:
        """Add a caveat if a value that is read as a number or date may be any text."""
        if self.of(node) in (*TEXTS, "json text", "json") and not node.is_string:
            self.caveats.add("a text that is not a valid number or date is an error")

    def visible(self, column: Any) -> list[Mapping[str, Any]]:
        """Return the columns of the relations that a column may be of, the nearest first."""
        found: list[Mapping[str, Any]] = []
        select = column.find_ancestor(exp.Select)
        around = {id(each) for each in _ancestors(column) if _is_derived_table(each)}
        while select is not None:
            named = (each for each in _sources(select) if column.table in ("", each.alias_or_name))
            found += (self._columns(each) for each in named if id(each) not in around)
            select = select.find_ancestor(exp.Select)
        return [*found, self._relations.get(self._own, {})]

    def _columns(self, source: Any) -> Mapping[str, Any]:
        if isinstance(source, exp.Table):
            named = [cte for cte in _common_tables(source) if cte.alias == source.name]
            if not named:
                return self._relations.get(source.name, {})
            source = named[0]
        if not source.alias and not _is_derived_table(source):
            return {}
        outputs = getattr(source.this, "selects", [])
        names = source.alias_column_names or [output.alias_or_name for output in outputs]
        columns = dict(zip(names, outputs, strict=False))
        if isinstance(source.this, exp.Select) and not source.alias_column_names:
            return self._starred(source.this) | columns
        return columns

    def _starred(self, select: Any) -> dict[str, Any]:
        """Return the columns that the stars among a query's outputs stand for."""
        found: dict[str, Any] = {}
        wanted = {output.text("table") for output in select.expressions if output.is_star}
        itself = select.parent.alias if isinstance(select.parent, exp.CTE) else None
        for source in _sources(select):
            if wanted & {"", source.alias_or_name} and source.name != itself:
                found = {**self._columns(source), **found}
        return found

    def of(self, node: Any) -> str:
        """Return an expression's kind."""
        if node is None:
            return ""
        if "kind" in node.meta:
            return str(node.meta["kind"])
        if isinstance(node, exp.Column):
            return self._of_column(node)
        if isinstance(node, exp.Literal):
            fraction = "numeric" if self.is_mysql else "float"
            return "text" if node.is_string else "integer" if node.is_int else fraction
        if isinstance(node, exp.Cast):
            return kind_of_type(node.to.this.name)
        if isinstance(node, (exp.Select, exp.Distinct)) and node.expressions:
            return self.of(node.expressions[0])
        if isinstance(node, _AS_FIRST):
            return self.of(node.this)
        if isinstance(node, exp.Avg):
            return "float" if self.of(node.this) == "float" or not self.is_mysql else "numeric"
        if isinstance(node, exp.Rand):
            return "float" if self.is_mysql else "integer"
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

    def spelling(self, node: Any) -> str:
        """Return how SQLite writes a date or time, if that is known."""
        if "spelling" in node.meta:
            return str(node.meta["spelling"])
        if node.is_string:
            return spelling_of(node.name)
        if isinstance(node, exp.Column):
            columns = next((each for each in self.visible(node) if node.name in each), {})
            return self._spelling_among(columns, node.name)
        if isinstance(node, exp.Query):
            return next(iter(self.output_spellings(node)), "")
        parts = [node.this] if isinstance(node, _AS_FIRST) else alternatives(node)
        return _shared([self.spelling(each) for each in parts])

    def output_spellings(self, query: Any) -> list[str]:
        """Return the spelling of each column of a query; none if they cannot be counted."""
        query = query.unnest()
        if isinstance(query, exp.SetOperation):
            sides = map(self.output_spellings, (query.this, query.expression))
            return [_shared(list(pair)) for pair in zip(*sides, strict=False)]
        if not isinstance(query, exp.Select) or query.is_star:
            return []
        return [self.spelling(output) for output in query.expressions]

    def joined_spellings(self, join: Any) -> Iterator[list[str]]:
        """Yield the spellings of each date or time that USING or NATURAL compares."""
        sides = [self._columns(each) for each in _sources(join.parent_select)]
        using = [each.name for each in join.args.get("using") or ()]
        for name in self._columns(join.this) if join.method == "NATURAL" else using:
            having = [columns for columns in sides if name in columns]
            types = (columns[name] for columns in having)
            found = {kind_of_type(t) if isinstance(t, str) else self.of(t) for t in types}
            if len(having) > 1 and found.intersection(MOMENTS):
                yield [self._spelling_among(columns, name) for columns in having]

    def view_spellings(self, query: Any, names: list[str]) -> dict[str, str]:
        """Return the entries for the spellings of a view's columns."""
        spellings = self.output_spellings(query)
        if isinstance(query, exp.Select) and query.is_star:
            columns = self._starred(query) | {each.alias_or_name: each for each in query.selects}
            spellings = [self._spelling_among(columns, name) for name in names]
        return {SPELLING_OF + n: each for n, each in zip(names, spellings, strict=False) if each}

    def _spelling_among(self, columns: Mapping[str, Any], name: str) -> str:
        source = columns.get(name, "")
        if isinstance(source, str):
            return str(columns.get(SPELLING_OF + name, ""))
        if id(source) in self._following or isinstance(source.parent.parent, exp.SetOperation):
            return ""
        self._following.add(id(source))
        try:
            return self.spelling(source)
        finally:
            self._following.discard(id(source))

    def scale(self, node: Any) -> int | None:
        """Return how many decimal places MySQL gives an exact number, if that is known."""
        if isinstance(known := node.meta.get("scale"), int):
            return known
        if isinstance(node, (exp.Div, exp.Avg)):
            dividend = self.scale(node.this)
            return None if dividend is None else dividend + 4
        if self.of(node) in ("integer", "boolean"):
            return 0
        if isinstance(node, exp.Literal):
            return len(node.name.partition(".")[2])
        if isinstance(node, exp.Column):
            found = re.fullmatch(r"numeric\(\d+(?:, ?(\d+))?\)", str(self.source_of(node)))
            return int(found[1] or 0) if found else None
        if isinstance(node, (exp.Paren, exp.Neg, exp.Abs, exp.Sum, exp.Min, exp.Max, exp.Window)):
            return self.scale(node.this)
        if isinstance(node, (exp.Add, exp.Sub, exp.Mul)):
            left, right = self.scale(node.this), self.scale(node.expression)
            if left is not None and right is not None:
                return left + right if isinstance(node, exp.Mul) else max(left, right)
        return None


def _sources(select: Any) -> list[Any]:
    """Return the tables and subqueries in a query's own FROM."""
    parts = [select.args.get("from_") or select.args.get("from"), *(select.args.get("joins") or ())]
    return [
        node
        for part in filter(None, parts)
        for node in part.walk(prune=lambda each: isinstance(each, exp.Select))
        if isinstance(node, (exp.Table, exp.Subquery))
    ]


def _is_derived_table(node: Any) -> bool:
    """Tell a query in FROM from a join in parentheses, and from a query in a join's condition."""
    if not isinstance(node, exp.Subquery) or node.arg_key != "this":
        return False
    is_query = isinstance(node.this, (exp.Select, exp.SetOperation))
    return is_query and isinstance(node.parent, (exp.From, exp.Join))


def _ancestors(node: Any) -> Iterator[Any]:
    while (node := node.parent) is not None:
        yield node


def _common_tables(node: Any) -> Iterator[Any]:
    """Yield what the WITH clauses around a node define, the nearest first."""
    for outer in _ancestors(node):
        if isinstance(outer, exp.Query):
            yield from outer.ctes


def _shared(spellings: list[str]) -> str:
    return spellings[0] if len(set(spellings)) == 1 else ""


def _widest(kinds: list[str]) -> str:
    order = ("citext", "timestamp", "date", "float", "numeric", "integer", "enum", "text")
    return next((kind for kind in order if kind in kinds), kinds[0])
