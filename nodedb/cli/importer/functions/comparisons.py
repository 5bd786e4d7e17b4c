"""Makes comparisons mind or ignore the case as the source does."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from sqlglot import exp

from nodedb.cli.importer.expression_types import TEXTS, alternatives
from nodedb.cli.importer.functions.writing import (
    written,
)
from nodedb.cli.importer.words import NotUnderstood

if TYPE_CHECKING:
    from nodedb.cli.importer.expression_types import ExpressionKinds


def collated(node: exp.Collate) -> Any:
    """Translate COLLATE. Raises NotUnderstood."""
    name = node.expression.name.lower()
    if not name.endswith(("nocase", "_ci", "binary", "_bin", "_cs")):
        raise NotUnderstood(f"the collation {name} is not translated")
    kind = "citext" if name.endswith(("nocase", "_ci")) else "text"
    found = written(kind, f"CAST({{0}} AS {kind})", node.this)
    found.meta["collation"] = "explicit"
    return found


def collation_source(node: Any, kinds: ExpressionKinds) -> str:
    """Tell what gives a value its collation: ``explicit``, ``column``, or nothing."""
    output = kinds.source_of(node) if isinstance(node, exp.Column) else None
    if isinstance(output, exp.Alias) and not any(
        each.find(exp.Column) for each in alternatives(output.this) or [output]
    ):
        return collation_source(output.this, kinds)
    if isinstance(node, (exp.Column, exp.Subquery)) and kinds.of(node) in TEXTS:
        return "column"
    if "collation" in node.meta:
        return str(node.meta["collation"])
    if kinds.of(node) == "json text" and kinds.is_mysql:
        return "column"
    parts = alternatives(node) or node.iter_expressions()
    inner = {collation_source(each, kinds) for each in parts}
    if not kinds.is_mysql and not isinstance(node, exp.Paren):
        inner.discard("column")  # In SQLite a function's result does not inherit it.
    return max(inner, default="")


def align_case(values: list[Any], kinds: ExpressionKinds) -> None:
    """Give compared texts one type, because citext minds the case when it meets text."""
    if not all(kinds.of(value) in TEXTS for value in values):
        return
    sources = [collation_source(value, kinds) for value in values]
    deciding = [
        kinds.of(v) for v, source in zip(values, sources, strict=True) if source == max(sources)
    ]
    if not any(sources):
        kind = "citext" if kinds.is_mysql else "text"
    else:
        kind = "text" if kinds.is_mysql and "text" in deciding else deciding[0]
    if kind == "citext":
        note_accents(values, kinds)
    for value in [each for each in values if not each.is_string] or values:
        if kinds.of(value) != kind and not isinstance(value, exp.Subquery):
            value.replace(written(kind, f"CAST({{0}} AS {kind})", value))


def note_accents(values: list[Any], kinds: ExpressionKinds) -> None:
    """List a comparison without case that has a constant with letters beyond ASCII."""
    if any(value.is_string and not value.name.isascii() for value in values):
        kinds.caveats.add("letters beyond ASCII are compared without case, but with their accents")
