"""Keeps the records of outside inputs true, and sets aside what this node computes otherwise.

An index has a record for its entries. A table has one for its checks, its stored generated columns
and its partition key. Before a node writes under a record that differs from what it has installed,
it *sets the object aside*: it marks it as untrusted, so that no node relies on it (ADR 0164).
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, TypeVar

from msgspec.structs import replace

from cluster import features
from sql.catalog.descriptor import NO_INPUTS, Index, InputRecord, Table
from sql.catalog.key_orders import has_other_library
from sql.catalog.key_versions.input_usage import computes_keys, computes_rows, usage_of
from sql.catalog.key_versions.key_changes import (
    UNTRUSTED,
    change_since,
    has_entries,
    has_outdated_primary_key,
    input_change,
    outdated_indexes,
    word_columns,
)
from sql.catalog.key_versions.outside_inputs import (
    UNKNOWN,
    labels_of,
    present_version,
    unrecorded_version,
)

if TYPE_CHECKING:
    from collections.abc import Callable

    from sql.catalog.snapshot import CatalogSnapshot

Holder = TypeVar("Holder", Table, Index)
_CACHE_KEY: Final = "may_differ"
_STORING_NO_KEYS: Final = ("default", "trigger")


def may_differ(table: Table) -> bool:
    """Tell from its descriptor alone whether this node may have to set a part of a table aside."""
    found: bool | None = table.__dict__.get(_CACHE_KEY)
    if found is None:
        found = table.__dict__[_CACHE_KEY] = bool(
            outdated_indexes(table) or input_change(table) or _has_other_library(table)
        )
    return found


def definitions_for(snapshot: CatalogSnapshot, table: Table) -> object:
    """Return what changes if a routine or a domain may have brought a table another input."""
    uses_objects = any(need.kind not in _STORING_NO_KEYS for need in table.needed)
    return snapshot.definitions if uses_objects else None


def _has_other_library(holder: Table | Index) -> bool:
    keyed = holder.partitioning if isinstance(holder, Table) else holder
    return keyed is not None and any(map(has_other_library, keyed.keys))


def _index_in(holder: Table | Index) -> Index | None:
    return holder if isinstance(holder, Index) else None


def awaits_writers(holder: Table | Index) -> bool:
    """Tell whether earlier writers rely on an object for a constraint, and so must end first."""
    if isinstance(holder, Table):
        return _has_other_library(holder)
    return bool(holder.unique or holder.operators)


def _with_indexes(table: Table, change: Callable[[Index], Index]) -> Table:
    indexes = tuple(map(change, table.indexes))
    return table if indexes == table.indexes else replace(table, indexes=indexes)


class InputRecords:
    """The records of one table. Each method returns the same object if nothing changes."""

    def __init__(self, snapshot: CatalogSnapshot, table: Table) -> None:
        self._snapshot = snapshot
        self._table = table

    def completed(self) -> Table:
        """Return the table after DDL, whose new expressions this node has computed."""
        return _with_indexes(self._completed(self._table), self._completed)

    def set_aside(self, *, with_constraints: bool = True) -> Table:
        """Return the table as all nodes must see it before this one writes."""

        def changed(holder: Holder) -> Holder:
            is_left = awaits_writers(holder) and not with_constraints
            return holder if is_left else self._set_aside(holder)

        table = self._table
        return _with_indexes(changed(table), lambda i: changed(i) if has_entries(table, i) else i)

    def trusted_wrongly(self) -> list[Table | Index]:
        """Return what another node may rely on, and a write by this node would break."""
        table = self._table
        holders: list[Table | Index] = [table, *(i for i in table.indexes if has_entries(table, i))]
        return list(filter(self._is_trusted_wrongly, holders))

    def _labels(self, holder: Table | Index) -> list[str]:
        table, index = self._table, _index_in(holder)
        computes = computes_rows(table) if index is None else computes_keys(table, index)
        if not computes:
            return []
        snapshot = self._snapshot
        place = snapshot.database_id, snapshot.database_of(table)
        basis: tuple[object, ...] = place, definitions_for(snapshot, table), table.columns
        if index is None:
            basis += table.checks, table.foreign, table.partitioning and table.partitioning.keys
        return holder.lasting("labels", basis, lambda: labels_of(usage_of(snapshot, table, index)))

    def _record(self, holder: Table | Index, missing: Callable[[str], str]) -> InputRecord:
        """Return a record that has the labels in use; ``missing`` gives new ones their version."""
        record = holder.outside_inputs or NO_INPUTS
        known = dict(record.versions)
        for label in self._labels(holder):
            if label not in known:
                known[label] = missing(label)
        return InputRecord(tuple(known.items()), record.is_mixed) if known else record

    def _completed(self, holder: Holder) -> Holder:
        if holder.outside_inputs is None:
            return holder
        record = self._record(holder, present_version)
        return holder if record == holder.outside_inputs else replace(holder, outside_inputs=record)

    def _compared(self, holder: Table | Index) -> tuple[InputRecord, bool]:
        """Return the record that lets this node write, and whether this node computes otherwise."""
        record = self._record(holder, unrecorded_version)
        others = {
            version for label, version in record.versions if version != present_version(label)
        }
        if others - {UNKNOWN}:
            record = replace(record, is_mixed=True)
        differs = others or record.is_mixed or _has_other_library(holder)
        if isinstance(holder, Index) and features.KEY_RENEWAL.is_active(holder.key_version):
            # Nodes of another release may not know of a declared change.
            version, tree = holder.key_version, holder.predicate
            differs = differs or bool(change_since(version, self._table, holder.keys, tree))
        return record, bool(differs)

    def _is_trusted_wrongly(self, holder: Table | Index) -> bool:
        record, differs = self._compared(holder)
        was_mixed = (holder.outside_inputs or NO_INPUTS).is_mixed
        is_trusted = holder.key_version != _untrusted_version(holder)
        return differs and (is_trusted or record.is_mixed != was_mixed)

    def _set_aside(self, holder: Holder) -> Holder:
        record, differs = self._compared(holder)
        if not differs and not input_change(self._table, _index_in(holder)):
            return holder
        # The missing record was what had a table's words checked.
        is_unchecked = _index_in(holder) is None and word_columns(self._table)
        version = _untrusted_version(holder) if differs or is_unchecked else holder.key_version
        if (record, version) == (holder.outside_inputs, holder.key_version):
            return holder
        return replace(holder, outside_inputs=record, key_version=version)


def _untrusted_version(holder: Table | Index) -> int:
    """Return ``UNTRUSTED``, unless that would hide that a primary key is outdated."""
    keeps = isinstance(holder, Table) and has_outdated_primary_key(holder)
    return holder.key_version if keeps else UNTRUSTED
