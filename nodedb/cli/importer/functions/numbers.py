"""Translates arithmetic, rounding, and the operators on bits."""

from __future__ import annotations

import math
import sqlite3
from contextlib import closing
from functools import cache
from typing import TYPE_CHECKING, Any, Final

from sqlglot import exp

from nodedb.cli.importer.expression_types import MOMENTS, NUMBERS, TEXTS, alternatives
from nodedb.cli.importer.functions.writing import (
    function_name,
    integer_constant,
    outer_node,
    rendered,
    written,
)
from nodedb.cli.importer.words import NotUnderstood
from sql.ast.deparse_names import quote_literal, quoted_name

if TYPE_CHECKING:
    from nodedb.cli.importer.expression_types import ExpressionKinds

_ARITHMETIC: Final = (exp.Add, exp.Sub, exp.Mul, exp.Div, exp.Mod, exp.Neg, exp.Sum, exp.Avg)
_KEEPING_PLACES: Final = (*_ARITHMETIC, exp.Paren, exp.Window, exp.Abs)
_ROUNDING: Final = (exp.Round, exp.Trunc, exp.Floor, exp.Ceil)
_BITS: Final = {
    "bitwiseand": "&",
    "bitwiseor": "|",
    "bitwisexor": "#",
    "bitwisenot": "~",
    "bitwiseleftshift": "<<",
    "bitwiserightshift": ">>",
}
_BITS_OF_NO_ROWS: Final = {"bitwiseandagg": -1, "bitwiseoragg": 0, "bitwisexoragg": 0}
_DOMAINS: Final = {
    "sqrt": "{0} >= 0",
    "ln": "{0} > 0",
    "log": "{0} > 0",
    "acos": "abs({0}) <= 1",
    "acosh": "{0} >= 1",
    "atanh": "abs({0}) <= 1",
    "asin": "abs({0}) <= 1",
}
"""Outside these the sources answer NULL, where we would raise an error."""


def number_function(node: Any, kinds: ExpressionKinds) -> Any:
    """Apply the rule for a node, if there is one. Raises NotUnderstood."""
    name, given = function_name(node), list(node.iter_expressions())
    if isinstance(node, _ARITHMETIC) and any(kinds.of(each) in MOMENTS for each in given):
        raise NotUnderstood(
            "arithmetic on a date or time is not translated: the source computes with its digits"
        )
    if isinstance(node, (exp.Greatest, exp.Least)):
        values = [node.this, *node.expressions]
        marks = [f"{{{number}}}" for number in range(len(values))]
        known = " AND ".join(f"{mark} IS NOT NULL" for mark in marks)
        template = f"CASE WHEN {known} THEN {node.key}({', '.join(marks)}) END"
        return written(kinds.of(node), template, *values)
    if isinstance(node, exp.Round):
        return _rounded(node.this, node.args.get("decimals") or exp.Literal.number(0), kinds)
    if name == "log" and node.expression:
        quotient = "ln(CAST({1} AS numeric(1000, 30))) / ln(CAST({0} AS numeric(1000, 30)))"
        template = f"CASE WHEN {{0}} > 0 AND {{0}} <> 1 AND {{1}} > 0 THEN {quotient} END::float8"
        if integer_constant(node.this) == 10:
            template = "CASE WHEN {1} > 0 THEN log({1}::float8) END"
        return written("float", template, node.this, node.expression)
    if name in _DOMAINS:
        template = f"CASE WHEN {_DOMAINS[name]} THEN {name}({{0}}::float8) END"
        return written("float", template, node.this)
    if name in _BITS:
        return _bits(node, _BITS[name], kinds)
    return _of_mysql(node, kinds) if kinds.is_mysql else _of_sqlite(node, kinds)


def leading_number(text: Any, kind: str) -> Any:
    """Return the number of a kind with which a text begins, or else 0, as the sources do."""
    digits = "[0-9]+" if kind == "integer" else "(?:[0-9]+[.]?[0-9]*|[.][0-9]+)(?:[eE][-+]?[0-9]+)?"
    start = rf"substring({{0}}::text, '^[ \t-\r]*([-+]?{digits})')"
    found = f"coalesce({start}, left({{0}}::text, 0) || '0')"
    return written(kind, f"CAST({found} AS {'float8' if kind == 'float' else 'numeric'})", text)


def clamped(value: Any, least: object, most: object) -> Any:
    """Return a number, or the limit that it is beyond."""
    template = f"CASE WHEN {{0}} IS NOT NULL THEN greatest({least}, least({{0}}, {most})) END"
    return written("numeric", template, value)


def read_text_operands(node: Any, kinds: ExpressionKinds) -> None:
    """Make numbers of the texts with which a query computes."""
    # In SQLite the text decides whether a division is one of integers.
    is_exact = isinstance(node, (exp.Add, exp.Sub, exp.Mul)) and not node.find_ancestor(exp.Div)
    operands = list(node.iter_expressions())
    if (
        (kinds.is_mysql or is_exact)
        and kinds.is_query
        and isinstance(node, _ARITHMETIC)
        and not isinstance(node, exp.Mod)
        and all(kinds.of(each) in (*NUMBERS, *TEXTS) for each in operands)
    ):
        for operand in node.this.expressions if isinstance(node.this, exp.Distinct) else operands:
            if kinds.of(operand) in TEXTS:
                operand.replace(leading_number(operand, "float" if kinds.is_mysql else "numeric"))


def _rounded(value: Any, places: Any, kinds: ExpressionKinds) -> Any:
    kind = kinds.of(value)
    kinds.note_parsing(value)
    if not kinds.is_mysql:
        # A random value must be computed only once, and nobody can tell how it was rounded.
        if (
            kind != "integer"
            and _rounds_binary_value()
            and "random(" not in rendered(value).lower()
        ):
            value = _binary_value(_in_floats(value, kinds))
        template = "round(CAST({0} AS numeric), CASE WHEN {1} < 0 THEN 0 ELSE {1} END::integer)"
        return written("float", template, value, places)
    if kind in ("float", "json text", "json", *TEXTS):  # Halves go to the even neighbour.
        power = "10::float8 ^ abs({1})"
        template = (
            f"CASE WHEN {{1}} < 0 THEN round({{0}}::float8 / {power}) * {power} "
            f"ELSE round({{0}}::float8 * {power}) / {power} END"
        )
        return written("float", f"({template} + 0)", value, places)
    if not kind:
        kinds.caveats.add("ROUND takes halves away from zero, also if its argument is a float")
    found = written(kind or "numeric", "round(CAST({0} AS numeric), {1}::integer)", value, places)
    if (count := integer_constant(places)) is not None:
        found.meta["scale"] = max(count, 0)
    return found


@cache
def _rounds_binary_value() -> bool:
    """Tell whether SQLite sees that the float 1.005 is below a half. 3.54 does, 3.40 does not."""
    with closing(sqlite3.connect(":memory:")) as connection:
        return bool(connection.execute("SELECT round(1.005, 2) = 1").fetchone()[0])


def _in_floats(node: Any, kinds: ExpressionKinds) -> Any:
    """Return a value with the errors of SQLite's arithmetic, which has no decimals."""
    is_operator = isinstance(node, (exp.Add, exp.Sub, exp.Mul, exp.Div, exp.Neg, exp.Paren))
    if is_operator and kinds.of(node) in ("numeric", "float"):
        for operand in list(node.iter_expressions()):
            operand.replace(_in_floats(operand, kinds))
        return node
    return written("float", "CAST({0} AS float8)", node)


def _binary_value(value: Any) -> Any:
    """Return the 18 or 19 digits of a float that SQLite rounds. A cast would keep only 15."""
    exponent = "floor(ln(abs({0})) / ln(2::float8))::integer"
    mantissa = f"({{0}} * 2::float8 ^ (60 - {exponent}))::bigint::numeric(80, 60)"
    exact = f"{mantissa} / 2::numeric ^ (60 - {exponent})"
    digits = f"round({exact}, 17 - floor({exponent} * 0.30103)::integer)"
    template = f"CASE WHEN abs({{0}}) BETWEEN 1e-31 AND 1e18 THEN {digits} ELSE {{0}}::numeric END"
    return written("numeric", template, value)


def as_unsigned(node: Any) -> Any:
    """Return the number that MySQL sees in the 64 bits of an integer."""
    return written("integer", f"mod(CAST({{0}} AS numeric) + {2**64}, {2**64})", node)


def _bits(node: Any, operator: str, kinds: ExpressionKinds) -> Any:
    given = [node.this, node.expression] if operator != "~" else [node.this]
    if any(kinds.of(each) not in ("integer", "") for each in given):
        raise NotUnderstood("operators on bits are translated only for integers")
    if operator == "&" and any((integer_constant(each) or -1) > 0 for each in given):
        return node
    if operator in ("<<", ">>"):
        template = _shift(operator, kinds)
    elif "" in map(kinds.of, given):  # These may be bit strings.
        kinds.caveats.add("operators on bits keep the width and the sign of their operands")
        return node
    else:
        template = "(~{0}::bigint)" if operator == "~" else f"({{0}}::bigint {operator} {{1}})"
    found, outer = written("integer", template, *given), outer_node(node)
    is_final = outer is None or outer.key not in _BITS
    return as_unsigned(found) if kinds.is_mysql and is_final else found


def _shift(operator: str, kinds: ExpressionKinds) -> str:
    count = "least(abs({1}), 63)::integer"
    left = f"({{0}}::bigint << {count}) * (abs({{1}}) < 64)::integer"
    right = f"({{0}}::bigint >> {count})"
    if kinds.is_mysql:
        unsigned_right = f"({right} & ~((-2)::bigint << (63 - {count})))"
        return f"({left if operator == '<<' else unsigned_right} * ({{1}} BETWEEN 0 AND 63)::int)"
    forward, backward = (left, right) if operator == "<<" else (right, left)
    return f"CASE WHEN {{1}} >= 0 THEN {forward} WHEN {{1}} < 0 THEN {backward} END"


def _of_mysql(node: Any, kinds: ExpressionKinds) -> Any:
    if function_name(node) == "nextval":
        sequence = quote_literal(quoted_name(node.expressions[0].name))
        return written("integer", f"nextval({sequence})")
    if (
        node.key in _BITS_OF_NO_ROWS
        and kinds.of(node.this) == "integer"
        and not isinstance(node.parent, exp.Window)
    ):
        return as_unsigned(
            written("integer", f"coalesce({{0}}, {_BITS_OF_NO_ROWS[node.key]})", node)
        )
    if isinstance(node, exp.IntDiv):
        template = "CAST(div({0}::numeric, NULLIF({1}::numeric, 0)) AS bigint)"
        return written("integer", template, node.this, node.expression)
    if isinstance(node, (exp.Add, exp.Sub, exp.Mul)) and kinds.of(node) == "integer":
        # MySQL computes in 64 bits; adding zero widens all that is narrower, and only that.
        node.this.replace(written("integer", "({0} + 0::bigint)", node.this))
    if isinstance(node, _KEEPING_PLACES) and kinds.of(node) != "float":
        has_quotient = any("is quotient" in each.meta for each in node.iter_expressions())
        if has_quotient or isinstance(node, (exp.Div, exp.Avg)):
            return _quotient(node, kinds)
    return None


def _quotient(node: Any, kinds: ExpressionKinds) -> Any:
    """Divide. Where the arithmetic ends, round to the places that MySQL shows."""
    scale, exact, outer = kinds.scale(node), node, outer_node(node)
    if isinstance(node, exp.Div):
        template = "(CAST({0} AS numeric) / NULLIF({1}, 0))"
        if places := _computed_places(node, kinds):
            template = (
                f"(div({{0}}::numeric * 1e{places}, NULLIF({{1}}::numeric, 0)) * 1e-{places})"
            )
        exact = written("numeric", template, node.this, node.expression)
    exact.meta.update({"is quotient": True, "scale": scale})
    if outer is None or isinstance(outer, exp.Window):
        return exact
    is_shown = not node.find_ancestor(*_ARITHMETIC, *_ROUNDING, exp.Abs, exp.Cast, exp.Predicate)
    if scale is None or not is_shown:
        kinds.caveats.add("a quotient may be computed to more decimal places")
        return exact
    return written("numeric", f"round({{0}}, {scale})", exact)


def _computed_places(division: Any, kinds: ExpressionKinds) -> int:
    """Return where MariaDB cuts a quotient, which it computes in groups of nine digits; else 0.

    MySQL 9.6 rounds it at once to the places that it shows, so the difference is still listed.
    """
    scales = []
    for operand in (division.this, division.expression):
        scale = kinds.scale(operand)
        if scale is None or kinds.of(operand) not in NUMBERS or "is quotient" in operand.meta:
            return 0
        scales.append(scale)
    return 9 * max(sum(math.ceil(scale / 9) for scale in scales), math.ceil((sum(scales) + 4) / 9))


def _of_sqlite(node: Any, kinds: ExpressionKinds) -> Any:
    if function_name(node) == "total":
        return written("float", "CAST(coalesce(sum({0}), 0) AS numeric)", *node.expressions)
    if function_name(node) == "mod" and isinstance(node, exp.Anonymous):
        return written("float", "mod({0}::numeric, NULLIF({1}::numeric, 0))", *node.expressions)
    if not isinstance(node, (exp.Div, exp.Mod)):
        return None
    kind, given = kinds.of(node), (node.this, node.expression)
    if isinstance(node, exp.Mod):
        template = "(trunc({0})::bigint % NULLIF(trunc({1})::bigint, 0))"
        return written("integer", template, *given) if kind in ("numeric", "float") else None
    if kind == "integer":
        # Our sum of bigints is no integer, and would be divided exactly.
        return written(kind, "(CAST({0} AS bigint) / NULLIF(CAST({1} AS bigint), 0))", *given)
    if kind == "numeric" and all(kinds.declared(each) or each.is_int for each in given):
        # SQLite stores the whole values of a DECIMAL column as integers, and divides them so.
        template = (
            "CASE WHEN {0} % 1 = 0 AND {1} % 1 = 0 THEN div({0}, NULLIF({1}, 0)) "
            "ELSE {0} / NULLIF({1}, 0) END"
        )
        return written(kind, template, *given)
    choices = [alternatives(each.unnest()) or [each] for each in given]
    if not any(all(kinds.of(each) == "float" for each in operand) for operand in choices):
        kinds.caveats.add("a quotient keeps its fraction, also if both numbers are whole")
    return None
