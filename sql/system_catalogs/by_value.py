"""Finds the rows of a system table that have given values in some columns.

Only the rows about the subjects that the values lead to are made (``locating``), so the cost does
not depend on what else the catalog has. A statement that asks about many subjects gets all rows.
"""

from __future__ import annotations

from collections import defaultdict
from itertools import chain
from operator import itemgetter
from typing import TYPE_CHECKING, Any, Final, NamedTuple

from sql.catalog.descriptor import PG_CATALOG_ID
from sql.system_catalogs.by_relation import place_of
from sql.system_catalogs.locating import BY_NAME, BY_OID, Naming

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Sequence

    from sql.catalog.base import Descriptor
    from sql.system_catalogs.catalog_view import CatalogView
    from sql.types.base import Row

_SINGLES_MAX: Final = 256
_SCHEMAS_PER_LOOKUP: Final = 16
_GROUPED_PER_LOOKUP: Final = 64
"""Grouping so many rows that are made already costs about as much as one lookup."""
_ANSWERS_MAX: Final = 4096


def singles_max(view: CatalogView, made: MadeRows) -> int:
    """Return after how many lookups of a statement the rows about all subjects are used."""
    most = _SINGLES_MAX + len(view.schemas)
    return most if made.all is None else min(most, 1 + len(made.all.rows) // _GROUPED_PER_LOOKUP)


class IndexedRows:
    """Rows, grouped by the columns that they have been asked by."""

    __slots__ = ("groups", "rows")

    def __init__(self, rows: Sequence[Row]) -> None:
        self.rows = rows
        self.groups: dict[tuple[int, ...], dict[object, list[Row]]] = {}

    def find(self, positions: tuple[int, ...], values: Row) -> Sequence[Row]:
        """Return those that have the values at the positions."""
        groups = self.groups.get(positions)
        if groups is None:
            groups, key = defaultdict(list), itemgetter(*positions)
            for row in self.rows:
                groups[key(row)].append(row)
            self.groups[positions] = groups
        return groups.get(values if len(values) > 1 else values[0], ())


class MadeRows:
    """What has been made of one table in one catalog."""

    __slots__ = ("all", "answers", "others", "parts")

    def __init__(self) -> None:
        self.all: IndexedRows | None = None
        self.others: IndexedRows | None = None
        self.parts: dict[object, IndexedRows] = {}
        """The rows about a subject, or about all in a schema."""
        self.answers: dict[tuple[tuple[int, ...], Row], Sequence[Row]] = {}


class RowMakers(NamedTuple):
    """How a table's rows are made."""

    all: Callable[[], IndexedRows]
    about: Callable[[Sequence[Descriptor]], Sequence[Row]]
    others: Callable[[], IndexedRows]
    """Those about no subject: they describe what is built in."""


class RowSearch:
    """A series of lookups in a table by some columns, which are given with their positions."""

    def __init__(
        self,
        table: str,
        columns: dict[str, int],
        view: CatalogView,
        made: MadeRows,
        makers: RowMakers,
    ) -> None:
        self._view = view
        self._made = made
        self._table = table
        self._columns = columns
        self._positions = tuple(columns.values())
        self._makers = makers
        self._singles_left = singles_max(view, made)

    def find(self, values: Row) -> Sequence[Row]:
        """Return the rows that have these values."""
        made, positions = self._made, self._positions
        if self._singles_left > 0:
            self._singles_left -= 1
            if (known := made.answers.get((positions, values))) is not None:
                return known
            wanted = dict(zip(self._columns, values, strict=True))
            found = self._by_oid(wanted, values)
            if found is not None or (found := self._by_name(wanted, values)) is not None:
                if len(made.answers) >= _ANSWERS_MAX:
                    made.answers.clear()
                made.answers[positions, values] = found
                return found
        return self._makers.all().find(positions, values)

    def _by_oid(self, wanted: dict[str, Any], values: Row) -> Sequence[Row] | None:
        for column, locate in BY_OID.get(self._table, {}).items():
            if column in wanted and (subjects := locate(self._view, wanted[column])) is not None:
                # Nothing built in has a subject's OID.
                return self._about(subjects, values) or self._of_others(values)
        return None

    def _by_name(self, wanted: dict[str, Any], values: Row) -> Sequence[Row] | None:
        view, namings = self._view, BY_NAME.get(self._table, ())
        naming = next((each for each in namings if each.schema in wanted), None)
        if naming is None:
            naming = next((each for each in namings if each.names.keys() & wanted), None)
            if naming is None:
                return None
            self._singles_left -= len(view.schemas) // _SCHEMAS_PER_LOOKUP
            return [
                *self._of_others(values),
                *self._about(self._named(naming, wanted, view.schema_names), values),
            ]
        schema = wanted[naming.schema]
        schema_id = view.schema_ids.get(schema, schema)
        if schema_id not in view.schema_names:
            return self._of_others(values)
        if view.annex_id and schema_id == PG_CATALOG_ID:
            return None
        if naming.names.keys() & wanted:
            found = self._about(self._named(naming, wanted, (schema_id,)), values)
        else:
            found = self._in_schema(naming, schema_id).find(self._positions, values)
        is_built_in = view.snapshot.get(schema_id) is None
        return [*self._of_others(values), *found] if is_built_in else found

    def _named(
        self, naming: Naming, wanted: dict[str, Any], schema_ids: Iterable[int]
    ) -> Iterable[Descriptor]:
        column = next(filter(wanted.__contains__, naming.names))
        locate, snapshot = naming.names[column], self._view.snapshot
        found = (locate(snapshot, each, wanted[column]) for each in schema_ids)
        return self._subjects(naming, filter(None, chain.from_iterable(found)))

    def _in_schema(self, naming: Naming, schema_id: int) -> IndexedRows:
        parts, key = self._made.parts, (schema_id, naming.widen)
        if key not in parts:
            subjects = self._subjects(naming, self._view.snapshot.children(schema_id))
            parts[key] = IndexedRows(self._makers.about(_in_order(subjects)))
        return parts[key]

    def _subjects(self, naming: Naming, named: Iterable[Descriptor]) -> Iterable[Descriptor]:
        listed = filter(self._view.has, named)
        return naming.widen(self._view, listed) if naming.widen else listed

    def _about(self, subjects: Iterable[Descriptor], values: Row) -> Sequence[Row]:
        parts = self._made.parts
        found: list[Row] = []
        for subject in _in_order(subjects):
            if subject.id not in parts:
                parts[subject.id] = IndexedRows(self._makers.about((subject,)))
            found += parts[subject.id].find(self._positions, values)
        return found

    def _of_others(self, values: Row) -> Sequence[Row]:
        if self._made.others is None:
            self._made.others = self._makers.others()
        return self._made.others.find(self._positions, values)


def _in_order(subjects: Iterable[Descriptor]) -> list[Descriptor]:
    return sorted({each.id: each for each in subjects}.values(), key=place_of)
