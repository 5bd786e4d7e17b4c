"""The internal triggers by which PostgreSQL keeps a foreign key: listed here, never fired.

Tools look at them to see whether DISABLE TRIGGER ALL has turned a key off.

Source: PostgreSQL docs, "pg_trigger".
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from sql.catalog.descriptor import Table, View
from sql.catalog.descriptors.triggers import Trigger
from sql.catalog.listed.system_oids import KEY_TRIGGER_OID_MIN
from sql.versions import Change

if TYPE_CHECKING:
    from collections.abc import Iterator

    from sql.catalog.descriptor import ForeignKey
    from sql.catalog.snapshot import CatalogSnapshot
    from sql.versions import PostgresVersion

_EVENTS: Final = ("delete", "update", "insert", "update")
"""Two on the referenced table, then two on the referencing one."""
_FUNCTIONS: Final = {
    "check": 1644,
    "cascade": 1646,
    "restrict": 1648,
    "set null": 1650,
    "set default": 1652,
    "no action": 1654,
}
"""For INSERT or DELETE; the one for UPDATE has the next OID."""


def key_triggers(snapshot: CatalogSnapshot, table: Table) -> Iterator[tuple[ForeignKey, Trigger]]:
    """Yield the triggers of the keys that refer to a table, then of its own."""
    for other in filter(None, map(snapshot.table, table.referenced_by)):
        for key in other.foreign_keys:
            if key.referenced_table_id == table.id and key.acts and key.enforced:
                yield from ((key, _trigger(table, other.id, key, place)) for place in (0, 1))
    for key in table.foreign_keys:
        places = () if key.only_acts or not key.enforced else (2, 3)
        yield from ((key, _trigger(table, key.referenced_table_id, key, place)) for place in places)


def has_triggers(snapshot: CatalogSnapshot, table: Table) -> bool:
    """Tell whether a table has any triggers, these included."""
    return bool(table.triggers) or any(key_triggers(snapshot, table))


def shows_triggers(snapshot: CatalogSnapshot, table: Table, postgres: PostgresVersion) -> bool:
    """Return pg_class.relhastriggers. Without it pg_dump 15 would not look for foreign keys."""
    if table.foreign_keys and Change.UNENFORCED_KEY_TRIGGERS not in postgres.changes:
        return True
    return has_triggers(snapshot, table)


def find_trigger(snapshot: CatalogSnapshot, oid: int) -> tuple[Table | View, Trigger] | None:
    """Return any trigger with its relation."""
    if oid < KEY_TRIGGER_OID_MIN:
        owner = snapshot.owner_of_part(oid)
        if not isinstance(owner, Table | View):
            return None
        return next(((owner, each) for each in owner.triggers if each.id == oid), None)
    table = snapshot.table_of_part((oid - KEY_TRIGGER_OID_MIN) // len(_EVENTS))
    if table is None:
        return None
    targets = (snapshot.table(key.referenced_table_id) for key in table.foreign_keys)
    for end in filter(None, (table, *targets)):
        for _, trigger in key_triggers(snapshot, end):
            if trigger.id == oid:
                return end, trigger
    return None


def trigger_oids(key: ForeignKey) -> list[int]:
    """Return the OIDs of a key's triggers, on both its tables."""
    places = (*((0, 1) if key.acts else ()), *(() if key.only_acts else (2, 3)))
    return [_trigger_oid(key.id, place) for place in places if key.enforced]


def _trigger_oid(key_id: int, place: int) -> int:
    return KEY_TRIGGER_OID_MIN + key_id * len(_EVENTS) + place


def _trigger(table: Table, other_id: int, key: ForeignKey, place: int) -> Trigger:
    oid = _trigger_oid(key.id, place)
    action = (key.on_delete, key.on_update, "check", "check")[place]
    may_wait = action in ("check", "no action")
    return Trigger(
        id=oid,
        name=f"RI_ConstraintTrigger_{'c' if action == 'check' else 'a'}_{oid}",
        function_id=_FUNCTIONS[action] + place % 2,
        timing="after",
        events=(_EVENTS[place],),
        for_each_row=True,
        firing="D" if key.id in table.disabled_keys else "O",
        constraint_id=key.id,
        deferrable=may_wait and key.deferrable,
        initially_deferred=may_wait and key.initially_deferred,
        referenced_table_id=other_id,
        parent_id=key.parent_key_id and _trigger_oid(key.parent_key_id, place),
    )
