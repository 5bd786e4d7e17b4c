"""Decides whether a live object can stand in for the backup's object of the same name.

It can if stored values mean the same under both, and stored expressions find what they name.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from msgspec.structs import replace

from sql.catalog.descriptor import Enum
from sql.catalog.descriptors.collations import Collation
from sql.catalog.descriptors.routines import Routine
from sql.catalog.descriptors.user_types import TYPE_OF_FIELD, BaseType, Composite, Domain, Range
from sql.catalog.lookup.row_types import attributes_in
from sql.catalog.renumber import renumbered
from sql.ddl.expressions.type_use import map_trees
from sql.span import NO_SPAN

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable

    from sql.ast.node import Node
    from sql.catalog.base import Descriptor

    LiveId = Callable[[int], int]


def misfit(old: Descriptor, live: Descriptor, live_id: LiveId) -> str:
    """Say why ``live`` will not do, "" if it will. Of a relation only the kind is looked at."""
    match old, live:
        case Enum(), Enum():
            return _enum_misfit(old, live)
        case Composite(), Composite():
            return row_misfit(old, live, live_id)
        case Domain(), Domain():
            return _domain_misfit(renumbered(old, live_id), live)
        case Range(), Range():
            was = live_id(old.subtype_oid), old.order, old.is_deterministic
            is_same = was == (live.subtype_oid, live.order, live.is_deterministic)
            return "" if is_same else "its bounds have another type or collation now"
        case BaseType(), BaseType():
            is_same = (old.library, old.symbol) == (live.library, live.symbol)
            return "" if is_same else "it is another extension's now"
        case Collation(), Collation():
            return "" if old.locale == live.locale else "it sorts in another way now"
        case Routine(), Routine():
            gave = old.kind, live_id(old.result_oid), old.returns_set
            is_same = gave == (live.kind, live.result_oid, live.returns_set)
            return "" if is_same else "it returns something else now"
        case _:
            return "" if type(old) is type(live) else "it is another kind of object now"


def row_misfit(
    old: Descriptor, live: Descriptor, live_id: LiveId, places: Iterable[int] | None = None
) -> str:
    """Say which field of a row is not in its place any more: of some ``places``, or of all."""
    had, has = attributes_in(old) or (), attributes_in(live) or ()
    for place in range(len(had)) if places is None else places:
        was, now = renumbered(had[place], live_id), has[place] if place < len(has) else None
        if was.dropped:
            if now is not None and not now.dropped:
                return f'"{now.name}" has the place of something that was dropped'
        elif now is None or now.dropped or now.name != was.name:
            return f'it has no "{was.name}" in place {place + 1} any more'
        elif TYPE_OF_FIELD(now) != TYPE_OF_FIELD(was):
            return f'its "{was.name}" has another type now'
    return ""


def moved_labels(old: Enum, live: Enum) -> dict[int, int]:
    """Return what rows hold for each label now, by what they held; nothing if that is the same."""
    moved = {label.position: live.position_of[label.name] for label in old.labels}
    return moved if any(was != now for was, now in moved.items()) else {}


def _enum_misfit(old: Enum, live: Enum) -> str:
    for label in old.labels:
        if label.name not in live.position_of:
            return f"it has no label '{label.name}' any more"
    positions = [live.position_of[label.name] for label in old.labels]
    return "" if positions == sorted(positions) else "its labels are in another order now"


def _domain_misfit(old: Domain, live: Domain) -> str:
    if (old.base_oid, old.typmod, old.collation) != (live.base_oid, live.typmod, live.collation):
        return "it is over another type now"
    if live.not_null and not old.not_null:
        return "it is NOT NULL now"
    held = [check.expression for check in map_trees(old, _unplaced).checks if check.validated]
    for check in map_trees(live, _unplaced).checks:
        if check.validated and check.expression not in held:
            return f'the rows were never held to its constraint "{check.name}"'
    return ""


def _unplaced(node: Node) -> Node:
    return replace(node, span=NO_SPAN) if "span" in node.__struct_fields__ else node
