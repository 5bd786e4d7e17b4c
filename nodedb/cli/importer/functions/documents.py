"""Translates the functions of JSON."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from sqlglot import exp

from nodedb.cli.importer.functions.writing import (
    function_name,
    written,
)
from nodedb.cli.importer.words import NotUnderstood
from sql.ast.deparse_names import quote_literal

if TYPE_CHECKING:
    from nodedb.cli.importer.expression_types import ExpressionKinds


def json_function(node: Any, kinds: ExpressionKinds) -> Any:
    """Apply the rule for a node, if there is one. Raises NotUnderstood."""
    name, given = function_name(node), node.expressions
    if isinstance(node, (exp.JSONExtract, exp.JSONExtractScalar, exp.JSONValue)):
        return _extracted(node, kinds)
    if name == "json_unquote":
        return _unquoted(given[0], kinds)
    if name == "json_valid" and node.find_ancestor(exp.Select) is None:
        # In a constraint it is all one whether a bad document is false or an error.
        return written("boolean", "(jsonb_typeof(CAST({0} AS jsonb)) <> '')", *given)
    if name == "json_valid" and kinds.of(given[0]) == "json":
        if not kinds.is_mysql:
            kinds.caveats.add("json_valid(NULL) is NULL, where older versions of SQLite give 0")
        return written("boolean", "(jsonb_typeof({0}) <> '')", *given)
    return None


def _extracted(node: Any, kinds: ExpressionKinds) -> Any:
    if node.expressions or node.args.get("returning") or node.args.get("on_condition"):
        raise NotUnderstood("only one JSON path without further clauses is translated")
    path = _json_path(node.args.get("path") or node.expression)
    value = written("json", f"(CAST({{0}} AS jsonb) #> {path})", node.this)
    if isinstance(node, exp.JSONExtract):
        return value
    if not kinds.is_mysql:
        kinds.caveats.add("a value from JSON is text, and arrays and objects get other spacing")
        template = "CASE {0} WHEN 'true' THEN '1' WHEN 'false' THEN '0' ELSE {0} #>> '{}' END"
        return written("json text", template, value)
    if isinstance(node, exp.JSONValue):
        kinds.caveats.add("JSON_VALUE gives booleans, arrays and objects as JSON text")
        return written("json text", "({0} #>> '{}')", value)
    return _unquoted(value, kinds)


def _unquoted(value: Any, kinds: ExpressionKinds) -> Any:
    kinds.caveats.add("arrays and objects from JSON get other spacing and another order of keys")
    return written("json text", "coalesce({0} #>> '{}', {0}::text)", value)


def _json_path(path: Any) -> str:
    steps = path.expressions[1:] if isinstance(path, exp.JSONPath) else [path]
    if not all(
        isinstance(step, (exp.JSONPathKey, exp.JSONPathSubscript))
        and isinstance(step.this, (str, int))
        for step in steps
    ):
        raise NotUnderstood("only JSON paths of constant keys and positions are translated")
    return f"ARRAY[{', '.join(quote_literal(str(step.this)) for step in steps)}]::text[]"
