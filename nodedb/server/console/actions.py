"""The console's actions. Each is a statement that runs with the visitor's privileges."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from collections.abc import Mapping

ACTIONS: Final[dict[str, str]] = {
    "cancel": "SELECT pg_cancel_backend({})",
    "terminate": "SELECT pg_terminate_backend({})",
    "decommission-check": "ALTER CLUSTER DECOMMISSION NODE {} DRY RUN",
    "decommission": "ALTER CLUSTER DECOMMISSION NODE {}",
    "recommission": "ALTER CLUSTER RECOMMISSION NODE {}",
    "forget": "ALTER CLUSTER FORGET NODE {}",
}
"""Statements by the names that the pages use; their one argument is a process id or a node."""
_INTEGER_MAX: Final = 2**31


def statement_of(action: str, arguments: Mapping[str, object]) -> str:
    """Return the statement for an action. Raises KeyError, ValueError: no such action or target."""
    text = ACTIONS[action]
    target = arguments.get("target")
    if type(target) is not int or not 0 < target < _INTEGER_MAX:
        raise ValueError("expected target: the number of a session or a node")
    return text.format(target)
