"""What the rules share: writing SQL from templates, and looking at nodes."""

from __future__ import annotations

import re
from typing import TYPE_CHECKING, Any

from sqlglot import exp
from sqlglot.errors import ErrorLevel

from nodedb.cli.importer.expression_types import MOMENTS, TEXTS
from nodedb.cli.importer.spellings import spelled_sql

if TYPE_CHECKING:
    from nodedb.cli.importer.expression_types import ExpressionKinds


def rendered(node: Any) -> str:
    """Return a tree as our SQL. Raises sqlglot's UnsupportedError."""
    return str(node.sql("postgres", unsupported_level=ErrorLevel.RAISE, comments=False))


def written(kind: str, template: str, *nodes: Any) -> Any:
    """Return a node that is this SQL, with the nodes in place of ``{0}``, ``{1}``."""
    plain = (exp.Column, exp.Literal, exp.Var, exp.Paren, exp.Cast)
    parts = [rendered(each) if isinstance(each, plain) else f"({rendered(each)})" for each in nodes]
    node = exp.Var(this=re.sub(r"\{(\d+)\}", lambda found: parts[int(found[1])], template))
    node.meta["kind"] = kind
    return node


def as_text(node: Any, kinds: ExpressionKinds) -> Any:
    """Return a value as the source would make a text of it."""
    kind, inner = kinds.of(node), "{0}"
    if kind in TEXTS:
        return node
    declared = node.meta.get("type") or kinds.declared(node)
    if kind == "boolean":
        inner = "CAST({0} AS integer)"
    elif kind == "json":
        kinds.caveats.add("JSON is written with other spacing, and its keys in another order")
    elif kinds.is_mysql and (found := re.match(r"(timestamp|time)(?:tz)?\((\d)\)", declared)):
        inner, places = f"CAST({{0}} AS {found[1]})", int(found[2])
        if places:
            whole, fraction = (f"split_part({inner}::text, '.', {n})" for n in (1, 2))
            inner = f"{whole} || '.' || rpad({fraction}, {places}, '0')"
    elif kind in MOMENTS and kinds.is_query and not kinds.is_mysql and kinds.spelling(node):
        inner = spelled_sql(kinds.spelling(node))
    elif kind == "timestamp":
        kinds.caveats.add("a timestamp is written as 2024-01-31 10:00:00.5, without trailing zeros")
        inner = "CAST({0} AS timestamp)"
    elif kind in ("numeric", "float") and not kinds.is_mysql:
        inner = "trim_scale(CAST({0} AS numeric))"
        if kind == "float":
            inner = f"({inner} + 0.0)"
    if kind == "float":
        kinds.caveats.add("very large and very small floats are written differently")
    return written("text", f"CAST({inner} AS text)", node)


def function_name(node: Any) -> str:
    """Return sqlglot's name for a node's class, or the name of a function that it does not know."""
    return str(node.name.lower() if isinstance(node, exp.Anonymous) else node.key)


def integer_constant(node: Any) -> int | None:
    """Return a node's value if it is an integer constant."""
    found = re.fullmatch(r"\(*(-?)\(*(\d+)\)*", rendered(node))
    return int(found[1] + found[2]) if found else None


def outer_node(node: Any) -> Any:
    """Return the node that uses a node's value, beyond any parentheses."""
    outer = node.parent
    while isinstance(outer, exp.Paren):
        outer = outer.parent
    return outer
