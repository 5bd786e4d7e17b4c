"""Whether the answer of a path may depend on the session's time zone.

It may if the path converts to a date or time, or compares one that has a zone with one that has
none. Such a path cannot be in an index.
"""

from collections.abc import Mapping
from typing import Literal

from msgspec import Struct
from msgspec.structs import astuple

from sql.functions.jsonpath.datetimes import DATETIME_TYPES, ZONED_TYPES
from sql.functions.times.strict_template import has_zone
from sql.types.base import SqlType
from sql.types.jsonpath.node import (
    Chain,
    Comparison,
    Current,
    Datetime,
    Filter,
    JsonPath,
    Method,
    PathVariable,
)

_Zoning = Literal["", "zoned", "plain", "either"]
"""What is known of items; "" if they are no dates or times."""


def may_use_time_zone(path: JsonPath, variables: Mapping[str, SqlType]) -> bool:
    """Tell it of a path whose variables have these types."""
    uses_zone = False

    def visit(node: object, current: _Zoning) -> _Zoning:
        nonlocal uses_zone
        found: _Zoning = ""
        match node:
            case Current():
                found = current
            case PathVariable(name) if variables.get(name) in DATETIME_TYPES:
                found = "zoned" if variables[name] in ZONED_TYPES else "plain"
            case Datetime(template, method):
                uses_zone |= method != "datetime"
                found = "either" if template is None else "zoned" if has_zone(template) else "plain"
            case Chain(start, steps):
                found = visit(start, current)
                for step in steps:
                    own = visit(step, found if isinstance(step, Filter) else current)
                    found = own if isinstance(step, Datetime | Method) else found
            case Comparison(_, left, right):
                sides = {visit(left, current), visit(right, current)}
                uses_zone |= "" not in sides and sides not in ({"zoned"}, {"plain"})
            case Struct():
                visit(astuple(node), current)
            case tuple():
                for part in node:
                    visit(part, current)
            case _:
                pass
        return found

    visit(path, "")
    return uses_zone
