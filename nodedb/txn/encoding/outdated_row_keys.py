"""Refuses the primary keys that an earlier release may have stored otherwise (ADR 0134).

It folded ``citext`` by its interpreter, and the store does not say which that was. Until the
cluster has checked the table, a key with one of the few letters concerned is an error.
"""

import re
from collections.abc import Callable
from typing import Any, Final, TypeVar

from sql.catalog.key_versions.changed_values import LATER_CASES
from sql.errors import ObjectNotInPrerequisiteState
from sql.types.array import ArrayValue

_Keys = TypeVar("_Keys", bound=bytes | list[bytes])
_ENCODED: Final = re.compile("|".join(sorted(LATER_CASES)).encode())


def encode_unless_outdated(table_name: str, encode: Callable[[Any], _Keys], values: Any) -> _Keys:
    """Encode one key or many; 55000 if their rows may lie under other keys."""
    keys = encode(values)
    if _ENCODED.search(keys if isinstance(keys, bytes) else b"".join(keys)) and _has_case(values):
        raise ObjectNotInPrerequisiteState(
            f'this primary key of table "{table_name}" cannot be used until the table is renewed',
            detail="An earlier release may have given one of its letters another lower case.",
            hint="The cluster renews it by itself; see SHOW ALERTS.",
        )
    return keys


def _has_case(value: object) -> bool:
    """Tell a letter from a number that has the same bytes."""
    if isinstance(value, str):
        return not LATER_CASES.isdisjoint(value)
    parts = value.elements if isinstance(value, ArrayValue) else value
    return isinstance(parts, tuple | list) and any(map(_has_case, parts))
