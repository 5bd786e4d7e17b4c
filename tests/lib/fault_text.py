"""Faults of the transport as text, one or many at a time.

* lines: ``cut ADDRESS [in|out|both]``, ``delay ADDRESS SECONDS [in|out|both]``,
  ``drop ADDRESS PROBABILITY [in|out|both]``, ``heal [ADDRESS]``;
* JSON: ``{"action": "delay", "peer": ADDRESS, "seconds": 0.2, "direction": "in"}``, or a list.
"""

from __future__ import annotations

from typing import Any, Final

import msgspec

from cluster.transport.faults import DIRECTIONS, EVERY_PEER, FaultCommand

DELAY_SECONDS_MAX: Final = 600.0


class FaultDescriptionError(Exception):
    """The description cannot be read; the message says which part."""


def parse_faults(text: str) -> list[FaultCommand]:
    """Read lines or JSON. Raises FaultDescriptionError."""
    stripped = text.strip()
    if not stripped:
        raise FaultDescriptionError("nothing is described")
    if stripped[0] not in "[{":
        return [_from_words(line.split()) for line in stripped.splitlines() if line.strip()]
    try:
        parsed = msgspec.json.decode(stripped)
    except (msgspec.MsgspecError, RecursionError) as error:
        raise FaultDescriptionError(f"not JSON: {error}") from None
    return [_from_json(item) for item in (parsed if isinstance(parsed, list) else [parsed])]


def _from_words(words: list[str]) -> FaultCommand:
    action, *rest = words
    body: dict[str, Any] = {"action": action}
    if rest:
        body["peer"] = rest.pop(0)
    if action in _AMOUNTS and rest:
        body[_AMOUNTS[action]] = rest.pop(0)
    if rest and action != "heal":
        body["direction"] = rest.pop(0)
    if rest:
        raise FaultDescriptionError(f"{' '.join(words)!r}: {rest[0]!r} is too much")
    return _from_json(body)


_AMOUNTS: Final = {"delay": "seconds", "drop": "probability"}
_AMOUNTS_MAX: Final = {"delay": DELAY_SECONDS_MAX, "drop": 1.0}


def _from_json(body: Any) -> FaultCommand:
    if not isinstance(body, dict):
        raise FaultDescriptionError(f"expected an object, not {body!r}")
    action = body.get("action")
    if action not in ("cut", "delay", "drop", "heal"):
        raise FaultDescriptionError(f"action {action!r}: expected cut, delay, drop or heal")
    known = {"action", "peer", "direction"} | {_AMOUNTS.get(action, "action")}
    if strange := sorted(set(body) - known):
        raise FaultDescriptionError(f"{action} has no {strange[0]!r}")
    peer = body.get("peer", EVERY_PEER if action == "heal" else None)
    if not isinstance(peer, str) or not peer or (peer != EVERY_PEER and ":" not in peer):
        raise FaultDescriptionError(f"{action}: peer must be HOST:PORT or *, not {peer!r}")
    direction = body.get("direction", "both")
    if direction not in (*DIRECTIONS, "both"):
        raise FaultDescriptionError(f"direction {direction!r}: expected in, out or both")
    directions = DIRECTIONS if direction == "both" else (direction,)
    return FaultCommand(action, peer, _amount(action, body), directions)


def _amount(action: str, body: dict[str, Any]) -> float:
    name = _AMOUNTS.get(action)
    if name is None:
        return 0.0
    value = body.get(name)
    try:
        amount = float(value) if isinstance(value, (int, float, str)) else -1.0
    except ValueError:
        amount = -1.0
    if not 0 <= amount <= _AMOUNTS_MAX[action]:
        raise FaultDescriptionError(
            f"{action}: {name} must lie between 0 and {_AMOUNTS_MAX[action]:g}, not {value!r}"
        )
    return amount
