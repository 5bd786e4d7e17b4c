"""The rows of system tables, relation by relation.

Most rows are about one relation and follow from its descriptor and a few others. So they are kept
with these while the rest of the catalog changes, and a query about one relation does not make the
rows about all of them.
"""

from __future__ import annotations

from operator import is_
from typing import TYPE_CHECKING, Any, Final, NamedTuple

from sql.catalog.descriptor import Sequence, Table, View

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Iterator, Mapping
    from collections.abc import Sequence as SequenceOf

    from nodedb.catalog.virtual.catalog_view import CatalogView
    from sql.catalog.descriptor import Relation
    from sql.types.base import Datum, Row

    Locate = Callable[[CatalogView, Any], Iterable[Relation] | None]

KEPT: Final = frozenset(
    (
        "pg_attrdef",
        "pg_attribute",
        "pg_class",
        "pg_constraint",
        "pg_depend",
        "pg_description",
        "pg_index",
        "pg_rewrite",
        "pg_sequence",
        "pg_statistic_ext",
        "pg_type",
    )
)
"""Tables whose rows about a relation follow from it, the tables it refers to, and the roles."""
_ABOUT_SCHEMAS: Final = frozenset(("pg_description", "pg_type"))
"""Those of them with rows about schemas and types of users."""
MADE_UP_OID_MIN: Final = 0x40000000
"""OIDs from here on are made of others, those of column defaults and rules of views."""
_DATABASES_MAX: Final = 8
_SINGLE_SHARE: Final = 8
"""Of so many relations one may be asked for by itself before the rows about all are made."""
_SINGLE_MIN: Final = 16


class _Entry(NamedTuple):
    """Rows about a relation, or about none, with all that they follow from."""

    relation: Relation | None
    target_ids: tuple[int, ...]
    targets: tuple[object, ...]
    """The descriptors of ``target_ids``."""
    others: tuple[object, ...]
    rows: list[Row]


class RowsByRelation:
    """A table's newest rows about each relation."""

    def __init__(self, name: str, produce: Callable[[CatalogView], list[Row]]) -> None:
        self._produce = produce
        self._is_about_schemas = name in _ABOUT_SCHEMAS
        self._known: dict[int, dict[int, _Entry]] = {}

    def all(self, view: CatalogView) -> list[Row]:
        """Return all rows, of which only those about changed relations are made anew."""
        known = self._of(view)
        kept: dict[int, _Entry] = {}
        result: list[Row] = []
        relations: tuple[Relation | None, ...] = (None, *view.tables, *view.views, *view.sequences)
        for relation in relations:
            number = 0 if relation is None else relation.id
            entry = known.get(number)
            if entry is None or not self._holds(entry, view, relation):
                entry = self._make(view, relation)
            kept[number] = entry
            result += entry.rows
        self._known[view.database_id] = kept
        return result

    def about(self, view: CatalogView, relation: Relation | None) -> list[Row]:
        """Return the rows about a relation, or about what is in none."""
        known = self._of(view)
        number = 0 if relation is None else relation.id
        entry = known.get(number)
        if entry is None or not self._holds(entry, view, relation):
            if len(known) > 2 * view.snapshot.relation_count + _SINGLE_MIN:
                known.clear()  # Most are of dropped relations.
            entry = known[number] = self._make(view, relation)
        return entry.rows

    def _of(self, view: CatalogView) -> dict[int, _Entry]:
        if view.database_id not in self._known and len(self._known) >= _DATABASES_MAX:
            self._known.clear()
        return self._known.setdefault(view.database_id, {})

    def _holds(self, entry: _Entry, view: CatalogView, relation: Relation | None) -> bool:
        if entry.relation is not relation:
            return False
        for number, target in zip(entry.target_ids, entry.targets, strict=True):
            if view.snapshot.get(number) is not target:
                return False
        if not entry.others and relation is not None:
            return True
        others = self._others(view, relation)
        return len(entry.others) == len(others) and all(map(is_, entry.others, others))

    def _make(self, view: CatalogView, relation: Relation | None) -> _Entry:
        target_ids = () if relation is None else _targets(relation)
        targets = tuple(map(view.snapshot.get, target_ids))
        rows = self._produce(view.part(relation))
        return _Entry(relation, target_ids, targets, self._others(view, relation), rows)

    def _others(self, view: CatalogView, relation: Relation | None) -> tuple[object, ...]:
        """Return what rows follow from besides the relation and its targets."""
        if relation is None:
            return (*view.roles, *((*view.schemas, *view.enums) if self._is_about_schemas else ()))
        columns = () if isinstance(relation, Sequence) else relation.columns
        return view.roles if relation.acl or any(column.acl for column in columns) else ()


def _targets(relation: Relation) -> tuple[int, ...]:
    """Return the relations whose descriptors tell something about a relation."""
    if isinstance(relation, Sequence):
        return () if relation.owned_by is None else (relation.owned_by[0],)
    stored = relation if isinstance(relation, View) else relation.stored_query
    found = [] if stored is None else [on for on, _ in stored.depends_on]
    if isinstance(relation, Table):
        found += [key.referenced_table_id for key in relation.foreign_keys]
    return tuple(dict.fromkeys(found))


class Rows(NamedTuple):
    """How to get at a table's rows in a view of the catalog."""

    view: CatalogView
    all: Callable[[], SequenceOf[Row]]
    about: Callable[[Relation], SequenceOf[Row]]
    others: Callable[[int], Mapping[Datum, SequenceOf[Row]]]
    """Those about no relation, by the value at a position."""


class RowsByValue:
    """A table's rows by the values of one column.

    They are made of the relations that a value leads to, or of all once many values are asked for.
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
                relations = self._locate(rows.view, value)
                if relations is not None:
                    return self._few(value, relations, rows)
            self._all = grouped(rows.all(), self._position)
        return self._all.get(value, ())

    def _few(self, value: Datum, relations: Iterable[Relation], rows: Rows) -> SequenceOf[Row]:
        ordered = sorted({each.id: each for each in relations}.values(), key=_place)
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


def _place(relation: Relation) -> tuple[int, int]:
    """Return where a relation is among all: tables, views, sequences."""
    return (Table, View, Sequence).index(type(relation)), relation.id


# From a value to the relations that rows with it may be about.


def _by_oid(view: CatalogView, oid: int) -> Iterator[Relation]:
    """Yield the relation that has an OID, or the table of the index that has it."""
    found = view.snapshot.get(oid)
    if not isinstance(found, (Table, View, Sequence)):
        place = view.snapshot.index_by_id(oid)
        found = None if place is None else place.table
    if found is not None and found.schema_id in view.schema_names:
        yield found


def _by_part(view: CatalogView, oid: int) -> Iterator[Relation]:
    """Yield the relation that has an OID, or an index, a constraint or statistics with it."""
    yield from _by_oid(view, oid)
    table = view.snapshot.table_of_part(oid)
    if table is not None and table.schema_id in view.schema_names:
        yield table


def _by_dependent(view: CatalogView, oid: int) -> list[Relation] | None:
    """Return the relation that has an OID or a part with it; None for a made-up OID."""
    return None if oid >= MADE_UP_OID_MIN else list(_by_part(view, oid))


def _by_reference(view: CatalogView, oid: int) -> list[Relation] | None:
    """Return the relations that may depend on an OID; None where it is not that of one."""
    found = list(_by_part(view, oid))
    for relation in tuple(found):
        found += view.snapshot.users(relation.id, Table)
        found += view.snapshot.users(relation.id, View)
        found += view.snapshot.users(relation.id, Sequence)
        if isinstance(relation, Table):
            found += filter(None, map(view.snapshot.table, relation.referenced_by))
    return found or None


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


def _by_any_name(view: CatalogView, name: str) -> Iterator[Relation]:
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
    "pg_class": {"oid": _by_oid, "relname": _by_any_name},
    "pg_constraint": {"oid": _by_part, "conrelid": _by_oid},
    "pg_depend": {"objid": _by_dependent, "refobjid": _by_reference},
    "pg_description": {"objoid": _by_part},
    "pg_index": {"indexrelid": _by_oid, "indrelid": _by_oid},
    "pg_indexes": {"tablename": _by_name, "indexname": _by_index_name},
    "pg_matviews": {"matviewname": _by_name},
    "pg_rewrite": {"ev_class": _by_oid},
    "pg_sequence": {"seqrelid": _by_oid},
    "pg_sequences": {"sequencename": _by_name},
    "pg_statistic_ext": {"oid": _by_part, "stxrelid": _by_oid},
    "pg_stats": {"tablename": _by_name},
    "pg_stats_ext": {"tablename": _by_name},
    "pg_stats_ext_exprs": {"tablename": _by_name},
    "pg_tables": {"tablename": _by_name},
    "pg_type": {"oid": _by_oid, "typname": _by_name},
    "pg_views": {"viewname": _by_name},
    **{
        f"pg_{kind}_{whose}_tables": _STATISTICS
        for kind in ("stat", "statio")
        for whose in ("user", "all")
    },
    **{f"pg_stat_xact_{whose}_tables": _STATISTICS for whose in ("user", "all")},
    **{
        f"pg_{kind}_{whose}_indexes": _INDEX_STATISTICS
        for kind in ("stat", "statio")
        for whose in ("user", "all")
    },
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
    "information_schema.sequences": {"sequence_name": _by_name},
    "information_schema.view_column_usage": {"view_name": _by_name},
    "information_schema.view_table_usage": {"view_name": _by_name},
}
"""Columns whose values lead to the relations that the rows are about, by table."""
