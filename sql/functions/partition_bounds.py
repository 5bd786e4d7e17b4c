"""A partitioned table's keys and bounds as values, and which partition takes a row.

*Ordered* is a value after its key's ``order``: it compares and hashes in Python as in SQL.

Source: PostgreSQL docs, "Table Partitioning", "CREATE TABLE".
"""

from __future__ import annotations

from bisect import bisect_right
from copy import copy
from functools import cached_property, lru_cache, partial
from operator import attrgetter
from typing import TYPE_CHECKING, Any, Final, NamedTuple

from sql.ast.query import ColumnRef
from sql.catalog.key_orders import (
    collate_clause,
    has_other_library,
    ordered_type,
    superseded_collation,
)
from sql.catalog.key_versions.key_changes import UNTRUSTED, has_outdated_placement
from sql.errors import ObjectNotInPrerequisiteState
from sql.functions.hashes.hash_classes import class_hasher
from sql.functions.hashes.value_hashes import LONG, hasher
from sql.functions.naming.reg import RegResolver
from sql.types.base import NO_TYPMOD
from sql.types.catalog import known_type
from sql.types.compare import sort_key
from sql.types.io import FormatContext, text_input, text_output

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from sql.ast.query import Expression
    from sql.catalog.catalog import Catalog
    from sql.catalog.descriptor import IndexKey, Table
    from sql.catalog.descriptors.partitions import PartitionEntry
    from sql.functions.hashes.value_hashes import Hasher
    from sql.types.base import Datum, SqlType

Point = tuple[tuple[Any, ...], ...]
"""A place among range keys. For each key ``(0, ordered)``, or ``BELOW_ALL`` or ``ABOVE_ALL``."""
BELOW_ALL: Final = (-1,)
ABOVE_ALL: Final = (1,)
_HASH_SEED: Final = 0x7A5B22367996DCFD
_HASH_SPREAD: Final = 0x49A0F4DD15E5A8E3
_CONSTANTS_KEPT: Final = 16384
_LATEST_MAX: Final = 16


class PartitionKey(NamedTuple):
    """One key: ``expression`` is over column names; ``position`` is -1 unless it is a column."""

    expression: Expression
    position: int
    type: SqlType
    typmod: int
    collation: str
    """The key's own, or else its column's; "" is the default."""
    order: Callable[[Datum], Any] | None
    """None where values are ordered as they are."""
    compared: Expression
    """``expression`` with the key's COLLATE, if it has one."""
    ordered_type: SqlType
    """``type``, or a collated one where bytes do not decide."""
    class_id: int = 0
    """A user's hash class, whose function cannot be called during planning."""

    def ordered(self, value: Datum) -> Any:
        """Return a value that is not NULL as bounds hold it."""
        return value if self.order is None else self.order(value)


class PartitionRange(NamedTuple):
    """A partition that takes ``lower <= point < upper``."""

    lower: Point
    upper: Point
    table_id: int


class Bounds:
    """The partitions of one version of a table. An id of 0 is no partition.

    ``ids`` has them all in the order of their bounds, the default one last. By strategy they are
    in ``ranges`` (sorted; ``lowers`` is parallel), in ``by_value`` (ordered values, inserted in
    their order) and ``null_id``, or in ``by_modulus`` (modulus, then remainder).
    """

    def __init__(self, catalog: Catalog, table: Table) -> None:
        assert table.partitioning is not None, table.name
        self._definition = _definition(table)
        self._partitions = table.partitioning.partitions
        self.strategy = table.partitioning.strategy
        self.keys = tuple(_key(table, key) for key in table.partitioning.keys)
        self._detaching = table.partitioning.detaching
        bounded = [each for each in self._partitions if not each.is_default]
        self.default_id = next((each.table_id for each in self._partitions if each.is_default), 0)
        self.outdated_name = table.name if _refuses_rows(table) else ""
        """The table's, if another version of a collation has divided its rows."""
        self.may_be_misplaced = has_outdated_placement(table)
        """Whether stored rows may lie elsewhere than ``find`` says."""
        self.null_id = 0
        self.ranges: list[PartitionRange] = []
        self.by_value: dict[Any, int] = {}
        self.by_modulus: dict[int, dict[int, int]] = {}
        self._hashers: list[Hasher] = []
        if self.strategy == "range":
            self.ranges = sorted(self.ranges_of(catalog, bounded))
            ids = [each.table_id for each in self.ranges]
        elif self.strategy == "list":
            self._fill_lists(catalog, bounded)
            ids = [*self.by_value.values(), self.null_id]
        else:
            self._hashers = [
                class_hasher(catalog, table, key.class_id)
                if key.class_id
                else hasher(key.ordered_type)
                for key in self.keys
            ]
            bounded.sort(key=attrgetter("modulus", "remainder"))
            for each in bounded:
                self.by_modulus.setdefault(each.modulus, {})[each.remainder] = each.table_id
            ids = [each.table_id for each in bounded]
        self.lowers = [each.lower for each in self.ranges]
        self.ids = _each_once([*ids, self.default_id])

    @cached_property
    def entries(self) -> dict[int, PartitionEntry]:
        """The bounds as they are stored, by partition; one that is being detached is among them."""
        return {each.table_id: each for each in (*self._partitions, self._detaching) if each}

    def continued(self, catalog: Catalog, table: Table) -> Bounds | None:
        """Return the bounds of a version of the table that has at most one further partition.

        None if that has other changes, or if the catalog has a say in what the bounds mean.
        """
        assert table.partitioning is not None, table.name
        partitions, count = table.partitioning.partitions, len(self._partitions)
        if (
            len(partitions) > count + 1
            or self.strategy == "hash"
            or table.partitioning.detaching is not None
            or any(key.type.descriptor_id for key in self.keys)
            or _definition(table) != self._definition
            or partitions[:count] != self._partitions
        ):
            return None
        if len(partitions) == count:
            return self
        entry, result = partitions[-1], copy(self)
        if entry.is_default:
            return None
        result._partitions = partitions  # noqa: SLF001  its own copy
        vars(result).pop("entries", None)
        if self.strategy == "list":
            result._fill_lists(catalog, [entry])  # noqa: SLF001
            result.ids = _each_once([*result.by_value.values(), result.null_id, self.default_id])
            return result
        [added] = self.ranges_of(catalog, [entry])
        at = bisect_right(self.lowers, added.lower)
        result.ranges, result.lowers = self.ranges.copy(), self.lowers.copy()
        result.ranges.insert(at, added)
        result.lowers.insert(at, added.lower)
        result.ids = (*self.ids[:at], entry.table_id, *self.ids[at:])
        return result

    def _fill_lists(self, catalog: Catalog, entries: list[PartitionEntry]) -> None:
        (key,) = self.keys
        pairs = list(self.by_value.items())
        for entry in entries:
            for text in entry.values:
                value = bound_value(catalog, text, key.type)
                if value is None:
                    self.null_id = entry.table_id
                else:
                    pairs.append((key.ordered(value), entry.table_id))
        self.by_value = dict(sorted(pairs))

    def ranges_of(
        self, catalog: Catalog, entries: Sequence[PartitionEntry]
    ) -> list[PartitionRange]:
        """Return the bounds of range partitions decoded."""
        ends = [each.lower for each in entries] + [each.upper for each in entries]
        by_key = []
        for at, key in enumerate(self.keys):
            read, order = _reader(catalog, key.type), key.ordered
            own = [each[at] for each in ends]
            by_key.append([(0, order(read(e))) if type(e) is str else (e,) for e in own])
        points, ids = list(zip(*by_key, strict=True)), [each.table_id for each in entries]
        return list(map(PartitionRange, points, points[len(ids) :], ids))

    def find(self, values: Sequence[Datum]) -> int:
        """Return the partition that takes a row with these values of the keys."""
        if self.outdated_name:
            raise ObjectNotInPrerequisiteState(
                f'partition key of "{self.outdated_name}" has a collation version mismatch',
                hint="The cluster renews it once all nodes are upgraded; see SHOW ALERTS.",
            )
        if self.strategy == "range":
            if None in values:
                return self.default_id
            point = tuple([(0, k.ordered(v)) for k, v in zip(self.keys, values, strict=True)])
            at = bisect_right(self.lowers, point) - 1
            if at >= 0 and point < self.ranges[at].upper:
                return self.ranges[at].table_id
            return self.default_id
        if self.strategy == "list":
            if values[0] is None:
                return self.null_id or self.default_id
            return self.by_value.get(self.keys[0].ordered(values[0]), self.default_id)
        number = self.hash_of(values)
        for modulus, by_remainder in self.by_modulus.items():
            if found := by_remainder.get(number % modulus):
                return found
        return 0

    def finder_of_one(self) -> Callable[[Datum], int]:
        """Return ``find`` for the value of an only key, quicker where that is a plain range."""
        (key,), default_id = self.keys, self.default_id
        if self.strategy != "range" or key.order is not None or not self.ranges:
            return lambda value: self.find((value,))
        ends = [end for each in self.ranges for end in (each.lower[0], each.upper[0])]
        starts = [end[1] for end in ends if len(end) > 1]
        ids = [default_id, *(n for each in self.ranges for n in (each.table_id, default_id))]
        ids = ids[ends[0] == BELOW_ALL :]
        return lambda value: default_id if value is None else ids[bisect_right(starts, value)]

    def hash_of(self, values: Sequence[Datum]) -> int:
        """Return the number whose remainder chooses a hash partition; NULLs add nothing."""
        result = 0
        for value, hash_value in zip(values, self._hashers, strict=True):
            if value is not None:
                added = hash_value(value, _HASH_SEED) + _HASH_SPREAD
                result ^= (added + (result << 54) + (result >> 7)) & LONG
        return result


def _refuses_rows(table: Table) -> bool:
    """Tell whether another order could hide a row from a node, or from its duplicate."""
    assert table.partitioning is not None, table.name
    if not any(map(has_other_library, table.partitioning.keys)):
        return False
    has_key = bool(table.primary_name) or any(i.unique or i.operators for i in table.indexes)
    return has_key or table.key_version != UNTRUSTED


def _each_once(ids: list[int]) -> tuple[int, ...]:
    return tuple(filter(None, dict.fromkeys(ids)))


def _definition(table: Table) -> tuple[object, ...]:
    """Return all that a table's bounds are made of, besides its partitions."""
    how = table.partitioning
    assert how is not None, table.name
    is_old = _refuses_rows(table), has_outdated_placement(table)
    return table.name, table.columns, how.strategy, how.keys, how.detaching, is_old


_latest: Final[dict[int, Bounds]] = {}
"""The bounds that were made last, by table: adding a partition need not decode all others."""


def bounds_of(catalog: Catalog, table: Table) -> Bounds:
    """Return a partitioned table's bounds, which stay with its descriptor."""
    found: Bounds | None = table.__dict__.get("bounds")
    if found is None:
        earlier = _latest.get(table.id)
        found = (earlier and earlier.continued(catalog, table)) or Bounds(catalog, table)
        if len(_latest) >= _LATEST_MAX:
            _latest.clear()
        if found.strategy != "hash":
            _latest[table.id] = found
        table.__dict__["bounds"] = found
    return found


def _key(table: Table, key: IndexKey) -> PartitionKey:
    if key.expression is not None:
        expression, sql_type, typmod = key.expression, known_type(key.type_oid), key.typmod
        collation = key.collation
    else:
        column = table.columns[key.position]
        expression, sql_type, typmod = ColumnRef((column.name,)), column.type, column.typmod
        collation = key.collation or column.collation
    clause = superseded_collation(table, key) or key.collation
    compared = collate_clause(expression, clause) if clause else expression
    by = ordered_type(key, sql_type)
    order = sort_key(by)
    class_id = 0 if key.chosen_class is None else key.chosen_class.class_id
    return PartitionKey(
        expression, key.position, sql_type, typmod, collation, order, compared, by, class_id
    )


def bound_text(catalog: Catalog, value: Datum, sql_type: SqlType) -> str | None:
    """Return a value as a bound keeps it."""
    return None if value is None else text_output(sql_type, _formats(catalog, sql_type))(value)


def bound_value(catalog: Catalog, text: str | None, sql_type: SqlType) -> Datum:
    """Return the value that a bound keeps."""
    return None if text is None else _reader(catalog, sql_type)(text)


def _reader(catalog: Catalog, sql_type: SqlType) -> Callable[[str], Datum]:
    if not sql_type.base.descriptor_id:
        return partial(_built_in_value, sql_type.base)
    read = text_input(sql_type.base, _formats(catalog, sql_type))
    return lambda text: read(text, NO_TYPMOD)


@lru_cache(maxsize=_CONSTANTS_KEPT)
def _built_in_value(sql_type: SqlType, text: str) -> Datum:
    """Read a text once: each new partition makes a new version with all the older bounds."""
    return text_input(sql_type)(text, NO_TYPMOD)


def _formats(catalog: Catalog, sql_type: SqlType) -> FormatContext:
    return FormatContext(reg_resolver=RegResolver(catalog) if sql_type.base.descriptor_id else None)
