"""The rows of system tables, relation by relation.

Most rows are about one relation and follow from its descriptor and a few others. So they are kept
with these while the rest of the catalog changes, and a query about one relation does not make the
rows about all of them. The same goes for a type or a routine: each is the *subject* of its rows.
"""

from __future__ import annotations

from itertools import chain
from operator import is_
from typing import TYPE_CHECKING, Any, Final, NamedTuple

from sql.access.acl import column_acls
from sql.catalog.base import Descriptor
from sql.catalog.descriptor import LargeObject, Relation, Sequence, Table, View
from sql.catalog.extensions import Extension
from sql.catalog.listed_parts import owner_of_listed
from sql.catalog.partitioned_indexes import partition_tree_of
from sql.catalog.routines import ProceduralLanguage, Routine
from sql.catalog.system_oids import MADE_UP_OID_MIN
from sql.types.catalog import ROW_ARRAY_OFFSET

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Iterator, Mapping
    from collections.abc import Sequence as SequenceOf

    from sql.catalog.snapshot import CatalogSnapshot
    from sql.system_catalogs.catalog_view import CatalogView
    from sql.types.base import Datum, Row

    Locate = Callable[[CatalogView, Any], Iterable[Descriptor] | None]

KEPT: Final = frozenset(
    (
        "pg_attrdef",
        "pg_attribute",
        "pg_class",
        "pg_constraint",
        "pg_depend",
        "pg_description",
        "pg_index",
        "pg_proc",
        "pg_rewrite",
        "pg_sequence",
        "pg_statistic_ext",
        "pg_type",
    )
)
"""Tables whose rows about a subject follow from it, the objects it refers to, and the roles."""
_RANKS: Final[dict[type, int]] = {Table: 0, View: 1, Sequence: 2}
_DATABASES_MAX: Final = 8
_SINGLE_SHARE: Final = 8
"""Of so many relations one may be asked for by itself before the rows about all are made."""
_SINGLE_MIN: Final = 16
_UNCUT_BYTES_MAX: Final = 59
"""A name is cut to 63 bytes, between characters of up to four."""


class _Entry(NamedTuple):
    """Rows about a subject, or about none, with all that they follow from."""

    subject: Descriptor | None
    target_ids: tuple[int, ...]
    targets: tuple[object, ...]
    """The descriptors of ``target_ids``."""
    others: tuple[object, ...]
    rows: list[Row]


class _Listing:
    """All rows of a table in one snapshot. It follows changes of relations one by one."""

    __slots__ = ("_readers", "_rows", "entries", "snapshot")

    def __init__(self, snapshot: CatalogSnapshot) -> None:
        self.snapshot = snapshot
        self.entries: dict[int, _Entry] = {}
        self._rows: dict[int, list[Row]] = {}
        """By the ``_place`` of their subjects."""
        self._readers: dict[int, set[int]] = {}
        """The subjects that have an id among their targets."""

    def concerned(self, snapshot: CatalogSnapshot) -> set[int]:
        """Return the subjects whose rows may be others in another snapshot."""
        changed = snapshot.changed_ids(self.snapshot)
        return changed.union(*filter(None, map(self._readers.get, changed)))

    def enter(self, number: int, entry: _Entry | None) -> None:
        """Replace the rows about a subject, or with None remove them."""
        if (old := self.entries.pop(number, None)) is not None:
            self._rows.pop(_place(old.subject), None)
            for target in old.target_ids:
                self._readers[target].discard(number)
                if not self._readers[target]:
                    del self._readers[target]
        if entry is not None:
            self.entries[number] = entry
            if entry.rows:
                self._rows[_place(entry.subject)] = entry.rows
            for target in entry.target_ids:
                self._readers.setdefault(target, set()).add(number)

    def rows(self) -> list[Row]:
        """Return all rows, in the order of their subjects."""
        return list(chain.from_iterable(map(self._rows.__getitem__, sorted(self._rows))))


class RowsByRelation:
    """A table's newest rows about each subject."""

    def __init__(self, name: str, produce: Callable[[CatalogView], list[Row]]) -> None:
        self._produce = produce
        self._is_about_schemas = name == "pg_description"
        self._known: dict[int, dict[int, _Entry]] = {}
        self._listings: dict[int, _Listing] = {}

    def all(self, view: CatalogView) -> list[Row]:
        """Return all rows, of which only those about changed subjects are made anew."""
        snapshot, known = view.snapshot, self._of(view)
        # It is taken out while it changes, so that an error leaves none that is half changed.
        listing = self._listings.pop(view.database_id, None)
        if listing is None or listing.snapshot.surroundings is not snapshot.surroundings:
            listing = _Listing(snapshot)
            for each in (None, *view.subjects):
                listing.enter(0 if each is None else each.id, self._entry(view, each, known))
            self._known[view.database_id] = listing.entries.copy()
        else:
            for number in listing.concerned(snapshot):
                subject = snapshot.get(number)
                if subject is not None and view.has(subject):
                    listing.enter(number, self._entry(view, subject, known))
                else:
                    listing.enter(number, None)
                    known.pop(number, None)
            listing.snapshot = snapshot
        self._listings[view.database_id] = listing
        return listing.rows()

    def about(self, view: CatalogView, subject: Descriptor | None) -> list[Row]:
        """Return the rows about a subject, or about what is in none."""
        known = self._of(view)
        is_new = subject is not None and subject.id not in known
        if is_new and len(known) > 2 * view.snapshot.relation_count + _SINGLE_MIN:
            # Most are of dropped subjects. The rows about none are the dearest to make.
            known = self._known[view.database_id] = {0: known[0]} if 0 in known else {}
        return self._entry(view, subject, known).rows

    def _entry(
        self, view: CatalogView, subject: Descriptor | None, known: dict[int, _Entry]
    ) -> _Entry:
        number = 0 if subject is None else subject.id
        entry = known.get(number)
        if entry is None or not self._holds(entry, view, subject):
            entry = known[number] = self._make(view, subject)
        return entry

    def _of(self, view: CatalogView) -> dict[int, _Entry]:
        if view.database_id not in self._known and len(self._known) >= _DATABASES_MAX:
            self._known.clear()
            self._listings.clear()
        return self._known.setdefault(view.database_id, {})

    def _holds(self, entry: _Entry, view: CatalogView, subject: Descriptor | None) -> bool:
        if entry.subject is not subject:
            return False
        if entry.targets and not all(
            map(is_, map(view.snapshot.get, entry.target_ids), entry.targets)
        ):
            return False
        if not entry.others and subject is not None:
            return True
        others = self._others(view, subject)
        return len(entry.others) == len(others) and all(map(is_, entry.others, others))

    def _make(self, view: CatalogView, subject: Descriptor | None) -> _Entry:
        target_ids = () if subject is None else _targets(view, subject)
        targets = tuple(map(view.snapshot.get, target_ids))
        rows = self._produce(view.part(subject))
        return _Entry(subject, target_ids, targets, self._others(view, subject), rows)

    def _others(self, view: CatalogView, subject: Descriptor | None) -> tuple[object, ...]:
        """Return what rows follow from besides the subject and its targets."""
        if subject is None and self._is_about_schemas:
            every = view.snapshot.all
            return *view.schemas, *every(ProceduralLanguage), *every(LargeObject)
        if subject is None:
            return view.roles
        return view.roles if subject.acl or column_acls(subject) else ()


def _targets(view: CatalogView, subject: Descriptor) -> tuple[int, ...]:
    """Return the objects whose descriptors tell something about a subject."""
    if isinstance(subject, Sequence):
        return () if subject.owned_by is None else (subject.owned_by[0],)
    if not isinstance(subject, Table | View):
        return tuple({need.on for need in subject.needed})
    stored = subject if isinstance(subject, View) else subject.stored_query
    found = [] if stored is None else [on for on, _ in stored.depends_on]
    if isinstance(subject, Table):
        found += [key.referenced_table_id for key in subject.foreign_keys]
        found += subject.referenced_by  # It has triggers only for the keys that are enforced.
        # An index is valid by its parts, and a part shows the constraint of the whole.
        # A NOT NULL constraint counts the parents that have it.
        found += subject.parent_ids
        found += [each.id for each in partition_tree_of(view.snapshot, subject)][1:]
    return tuple(dict.fromkeys(found))


class Rows(NamedTuple):
    """How to get at a table's rows in a view of the catalog."""

    view: CatalogView
    all: Callable[[], SequenceOf[Row]]
    about: Callable[[Descriptor], SequenceOf[Row]]
    others: Callable[[int], Mapping[Datum, SequenceOf[Row]]]
    """Those about no subject, by the value at a position."""


class RowsByValue:
    """A table's rows by the values of one column.

    They are made of the subjects that a value leads to, or of all once many values are asked for.
    """

    __slots__ = ("_all", "_asked", "_locate", "_position")

    def __init__(self, position: int, locate: Locate | None) -> None:
        self._position = position
        self._locate = locate
        self._asked = 0
        self._all: dict[Datum, list[Row]] | None = None

    def find(self, value: Datum, rows: Rows) -> SequenceOf[Row]:
        """Return the rows with a value."""
        if self._all is None:
            self._asked += 1
            alone_max = _SINGLE_MIN + rows.view.snapshot.relation_count // _SINGLE_SHARE
            if self._locate is not None and self._asked <= alone_max:
                subjects = self._locate(rows.view, value)
                if subjects is not None:
                    return self._few(value, subjects, rows)
            self._all = grouped(rows.all(), self._position)
        return self._all.get(value, ())

    def _few(self, value: Datum, subjects: Iterable[Descriptor], rows: Rows) -> SequenceOf[Row]:
        ordered = sorted({each.id: each for each in subjects}.values(), key=_place)
        found = [r for each in ordered for r in rows.about(each) if r[self._position] == value]
        if found and isinstance(value, int):
            return found  # Nothing else has its OID.
        return [*rows.others(self._position).get(value, ()), *found]


def grouped(rows: Iterable[Row], position: int) -> dict[Datum, list[Row]]:
    """Return rows by the value at a position."""
    found: dict[Datum, list[Row]] = {}
    for row in rows:
        found.setdefault(row[position], []).append(row)
    return found


def _place(subject: Descriptor | None) -> int:
    """Return where a subject is among all: none, tables, views, sequences, the others."""
    return 0 if subject is None else _RANKS.get(type(subject), len(_RANKS)) << 32 | subject.id


# From a value to the subjects that rows with it may be about.


def _by_oid(view: CatalogView, oid: int) -> Iterator[Descriptor]:
    """Yield what has an OID, or brings the type or the index that has it."""
    found = view.snapshot.defining(oid % ROW_ARRAY_OFFSET)
    if found is None and (place := view.snapshot.index_by_id(oid)):
        found = place.table
    if found is not None and view.has(found):
        yield found


def _by_part(view: CatalogView, oid: int) -> Iterator[Descriptor]:
    """Yield what has an OID, or any part with it."""
    yield from _by_oid(view, oid)
    owner = owner_of_listed(view.snapshot, oid)
    if owner is not None and view.has(owner):
        yield owner


def _by_optional_oid(view: CatalogView, oid: int) -> list[Descriptor] | None:
    """Return what has an OID; None for 0, which many rows have."""
    return list(_by_oid(view, oid)) if oid else None


def _by_dependent(view: CatalogView, oid: int) -> list[Descriptor] | None:
    """Return what has an OID or a part with it; None for a made-up OID."""
    extensions = filter(view.has, view.snapshot.all(Extension))  # They list their members.
    return None if oid >= MADE_UP_OID_MIN else [*_by_part(view, oid), *extensions]


def _by_reference(view: CatalogView, oid: int) -> list[Descriptor] | None:
    """Return what may depend on an OID; None where it is not that of a subject."""
    found = list(_by_part(view, oid))
    for subject in tuple(found):
        if not isinstance(subject, Table | View | Sequence) or oid >= MADE_UP_OID_MIN:
            return None
        found += filter(view.has, view.snapshot.users(subject.id, Descriptor))
        if isinstance(subject, Table):
            found += filter(None, map(view.snapshot.table, subject.referenced_by))
    return found or None


def _by_own_type_name(view: CatalogView, name: str) -> Iterator[Descriptor]:
    return filter(None, (view.snapshot.user_type(each, name) for each in view.schema_names))


def _by_type_name(view: CatalogView, name: str) -> list[Descriptor] | None:
    """Return what brings a type of a name; None where that of an array may have been cut."""
    if name.startswith("_") and len(name.encode()) > _UNCUT_BYTES_MAX:
        return None
    names = {name, name.removeprefix("_")}
    return [found for each in names for found in _by_any_name(view, each)]


def _by_routine_name(view: CatalogView, name: str) -> Iterator[Descriptor]:
    """Yield the routines of a name, and the types whose constructors have it."""
    for schema_id in view.schema_names:
        yield from view.snapshot.named(Routine, schema_id, name)
    yield from _by_own_type_name(view, name)


def _by_name(view: CatalogView, name: str) -> Iterator[Relation]:
    """Yield the relations of a name, of any schema."""
    for schema_id in view.schema_names:
        found = view.snapshot.relation(schema_id, name)
        if found is not None:
            yield found


def _by_index_name(view: CatalogView, name: str) -> Iterator[Relation]:
    """Yield the tables with an index of a name."""
    for schema_id in view.schema_names:
        place = view.snapshot.index(schema_id, name)
        if place is not None:
            yield place.table


def _by_any_name(view: CatalogView, name: str) -> Iterator[Descriptor]:
    yield from _by_own_type_name(view, name)
    yield from _by_name(view, name)
    yield from _by_index_name(view, name)


def _by_target(view: CatalogView, name: str) -> Iterator[Relation]:
    """Yield the relations of a name, and the tables that refer to them."""
    for relation in _by_name(view, name):
        yield relation
        if isinstance(relation, Table):
            for number in relation.referenced_by:
                table = view.snapshot.table(number)
                if table is not None:
                    yield table


_TABLE_NAME: Final[dict[str, Locate]] = {"table_name": _by_name}
_STATISTICS: Final[dict[str, Locate]] = {"relid": _by_oid, "relname": _by_name}
_INDEX_STATISTICS: Final[dict[str, Locate]] = {
    **_STATISTICS,
    "indexrelid": _by_oid,
    "indexrelname": _by_index_name,
}
LOCATED: Final[dict[str, dict[str, Locate]]] = {
    "pg_attrdef": {"adrelid": _by_oid},
    "pg_attribute": {"attrelid": _by_oid},
    "pg_class": {"oid": _by_oid, "reltype": _by_optional_oid, "relname": _by_any_name},
    "pg_constraint": {"oid": _by_part, "conrelid": _by_optional_oid, "contypid": _by_optional_oid},
    "pg_depend": {"objid": _by_dependent, "refobjid": _by_reference},
    "pg_description": {"objoid": _by_part},
    "pg_index": {"indexrelid": _by_oid, "indrelid": _by_oid},
    "pg_indexes": {"tablename": _by_name, "indexname": _by_index_name},
    "pg_matviews": {"matviewname": _by_name},
    "pg_proc": {"oid": _by_part, "proname": _by_routine_name},
    "pg_rewrite": {"ev_class": _by_oid},
    "pg_rules": {"tablename": _by_name},
    "pg_sequence": {"seqrelid": _by_oid},
    "pg_sequences": {"sequencename": _by_name},
    "pg_statistic_ext": {"oid": _by_part, "stxrelid": _by_oid},
    "pg_stats": {"tablename": _by_any_name},
    "pg_stats_ext": {"tablename": _by_name},
    "pg_stats_ext_exprs": {"tablename": _by_name},
    "pg_tables": {"tablename": _by_name},
    "pg_trigger": {"oid": _by_dependent, "tgrelid": _by_oid},
    "pg_type": {
        "oid": _by_oid,
        "typname": _by_type_name,
        "typrelid": _by_optional_oid,
        "typarray": _by_optional_oid,
    },
    "pg_views": {"viewname": _by_name},
    **{
        f"information_schema.{name}": _TABLE_NAME
        for name in (
            "column_privileges",
            "columns",
            "key_column_usage",
            "role_column_grants",
            "role_table_grants",
            "table_constraints",
            "table_privileges",
            "tables",
            "views",
        )
    },
    "information_schema.constraint_column_usage": {"table_name": _by_target},
    "information_schema.constraint_table_usage": {"table_name": _by_target},
    "information_schema.routines": {"routine_name": _by_routine_name},
    "information_schema.triggers": {"event_object_table": _by_name},
    "information_schema.sequences": {"sequence_name": _by_name},
    "information_schema.view_column_usage": {"view_name": _by_name},
    "information_schema.view_table_usage": {"view_name": _by_name},
}
"""Columns whose values lead to the relations that the rows are about, by table."""
