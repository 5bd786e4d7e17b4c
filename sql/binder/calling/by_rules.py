"""Functions as a session's compatibility settings have them: names in quotes, other zones.

Plans made under such rules call other implementations; all other plans know nothing of them.

Source: PostgreSQL docs, ``quote_all_identifiers``, ``timezone_abbreviations``.
"""

from __future__ import annotations

from dataclasses import replace
from functools import lru_cache
from typing import TYPE_CHECKING, Any, Final

from sql.ast.deparse_names import quoting_all
from sql.binder.bound import CallExpr
from sql.binder.tree import transform, transform_children
from sql.types.times.timezone import zone_of_set

if TYPE_CHECKING:
    from collections.abc import Callable

    from sql.binder.bound import BoundStatement
    from sql.functions.registry import Function
    from sql.parser.rules import Rules

WRITE_NAMES: Final = frozenset(
    (
        "format",
        "format_type",
        "pg_describe_object",
        "pg_get_constraintdef",
        "pg_get_expr",
        "pg_get_function_arguments",
        "pg_get_function_identity_arguments",
        "pg_get_function_result",
        "pg_get_indexdef",
        "pg_get_partkeydef",
        "pg_get_serial_sequence",
        "pg_get_viewdef",
        "pg_identify_object",
        "quote_ident",
    )
)
_ZONE_ARGUMENT: Final = {
    "timezone": 0,
    "date_add": 2,
    "date_subtract": 2,
    "date_trunc": 2,
    "generate_series": 3,
    "make_timestamptz": 6,
}
"""The position of the argument that names a time zone, for the functions that take one."""


def follow_rules(bound: BoundStatement, rules: Rules) -> BoundStatement:
    """Return a statement whose functions answer by a session's rules."""

    def change(node: Any) -> Any:
        if not isinstance(node, CallExpr):
            return None
        function = _by_rules(node.function, rules.quotes_all, rules.abbreviations)
        return transform_children(replace(node, function=function), change)

    return replace(bound, plan=transform(bound.plan, change))


@lru_cache(maxsize=256)
def _by_rules(function: Function, quotes_all: bool, abbreviations: str) -> Function:  # noqa: FBT001  a cache's key
    if quotes_all and function.name in WRITE_NAMES and not function.is_async:
        return replace(function, implementation=quoting_all(function.implementation), inline="")
    place = _ZONE_ARGUMENT.get(function.name)
    if (
        place is None
        or place >= len(function.arg_types)
        or function.arg_types[place].name != "text"
    ):
        return function
    implementation = _with_zone(
        function.implementation, place + function.needs_context, abbreviations
    )
    return replace(function, implementation=implementation, inline="")


def _with_zone(call: Callable[..., Any], place: int, abbreviations: str) -> Callable[..., Any]:
    """Have a function see what an abbreviation of the set stands for."""

    def call_with_zone(*args: Any) -> Any:
        return call(*args[:place], zone_of_set(args[place], abbreviations), *args[place + 1 :])

    return call_with_zone
