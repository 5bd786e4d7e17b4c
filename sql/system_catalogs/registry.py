"""How a system table gets its rows: producers registered by name.

A producer returns dictionaries from column name to datum; columns it leaves out are NULL.
``@system_table`` producers see only a snapshot and a database, ``@role_table`` producers a role and
its search path too, so their rows are kept as long as the snapshot is in use. ``@live_table``
producers get the execution context and run every time. A table without producer is empty, as those
of features nodedb lacks.

A producer may be asked about some objects alone (``CatalogView.part``), or about what is in none.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Iterable, Mapping
from collections.abc import Sequence as SequenceOf
from functools import cache, partial
from operator import itemgetter
from typing import TYPE_CHECKING, Any, Final

from sql.ast.deparse_names import printing_as
from sql.catalog.catalog import Catalog, RowLookup, VirtualTable, no_rows
from sql.catalog.derived import derived, derived_from_definitions, derived_from_surroundings
from sql.catalog.descriptor import (
    INFORMATION_SCHEMA_ID,
    PG_CATALOG_ID,
    Table,
)
from sql.functions.context import ExecutionContext
from sql.system_catalogs.by_relation import KEPT, RowsByRelation
from sql.system_catalogs.by_value import IndexedRows, MadeRows, RowMakers, RowSearch, singles_max
from sql.system_catalogs.catalog_view import CatalogView, catalog_view
from sql.system_catalogs.dumped_schedules import WATCHED, watch_dump
from sql.system_catalogs.locating import BY_NAME, BY_OID, COUNTED_KEYS, SPARSE, counted_subjects
from sql.system_catalogs.older_dumps import GUARDED, refuse_older_dump
from sql.system_catalogs.system_columns import SystemTable, all_columns, later_tables, system_tables
from sql.types.base import NO_TYPMOD, Datum, Row
from sql.types.catalog import NAME, OID

if TYPE_CHECKING:
    from sql.catalog.base import Descriptor
    from sql.catalog.snapshot import CatalogSnapshot
    from sql.types.base import SqlType
    from sql.versions import PostgresVersion

Record = Mapping[str, Datum]
Producer = Callable[[CatalogView], Iterable[Record]]
RoleProducer = Callable[[CatalogView, Catalog], Iterable[Record]]
LiveProducer = Callable[[ExecutionContext, CatalogView], Iterable[Record]]
_PRODUCERS: Final[dict[str, Producer]] = {}
_BY_ROLE: Final[dict[str, RoleProducer]] = {}
_LIVE: Final[dict[str, LiveProducer]] = {}
_BUILT_IN: Final[set[str]] = set()
_SESSION_VIEWS: Final = frozenset(
    (
        "pg_settings",
        "pg_prepared_statements",
        "pg_cursors",
        "nodedb_ddl_audit",
    )
)
_RELATION_STATISTICS: Final = frozenset(
    (
        *(
            f"pg_{kind}_{whose}_{what}"
            for kind in ("stat", "statio")
            for whose in ("all", "user")
            for what in ("tables", "indexes")
        ),
        *("pg_stat_xact_all_tables", "pg_stat_xact_user_tables"),
        *("pg_statio_all_sequences", "pg_statio_user_sequences"),
    )
)
_STATISTICS_VIEWS: Final = _RELATION_STATISTICS | frozenset(
    (
        *(f"pg_stat_progress_{name}" for name in ("analyze", "copy", "vacuum")),
        *(f"pg_stat_{name}" for name in ("archiver", "bgwriter", "recovery_prefetch", "wal")),
        *("pg_stat_database_conflicts", "pg_stat_user_functions", "pg_stat_xact_user_functions"),
        *("pg_stat_checkpointer", "pg_stat_io"),
    )
)
_CLUSTER_VIEWS: Final = _STATISTICS_VIEWS | frozenset(
    (
        *("pg_locks", "pg_stat_activity", "pg_stat_database", "pg_stat_progress_create_index"),
        *("pg_replication_origin", "pg_replication_origin_status", "pg_subscription_rel"),
        *("pg_replication_slots", "pg_stat_replication", "pg_stat_replication_slots"),
        *("pg_stat_ssl", "pg_stat_statements"),
        *("pg_stat_subscription", "pg_stat_subscription_stats"),
    )
)
"""Other nodes may be asked for their rows."""
_OF_DEFINITIONS: Final = frozenset(
    (
        *("pg_am", "pg_amop", "pg_amproc", "pg_opclass", "pg_opfamily", "pg_collation"),
        *("pg_cast", "pg_enum", "pg_language", "pg_operator", "pg_range"),
        *("pg_auth_members", "pg_roles", "pg_user"),
        *(f"pg_ts_{kind}" for kind in ("config", "config_map", "dict", "parser", "template")),
    )
)
"""No change of a relation changes their rows."""


_COARSE: Final = (
    "namespace",
    "owner",
    "schema",
    "catalog",
    "schemaname",
    "collation",
    "classid",
    "classoid",
)
"""How the names of columns end in which many rows have the same value."""
_OWN_NAMES: Final = ("constraint_name", "object_name", "schema_name", "specific_name")
"""The standard's views are joined by these columns too."""
_READERS_MAX: Final = 16
"""Rows that depend on the role and its search path are kept for so many of those."""
_GATHERED_KEYS_MAX: Final = 64
_GATHERED_RELATIONS_MAX: Final = 1024
"""Beyond either of these, the nodes are asked for the statistics of all relations."""
_ROWS_PER_KEY: Final = 2.0
_COARSE_VALUES: Final = 10.0
_ROWS_PER_RELATION: Final = {
    "pg_attribute": 8.0,
    "pg_depend": 8.0,
    "pg_class": 2.0,
    "pg_type": 2.0,
    "information_schema.columns": 4.0,
    "information_schema.column_privileges": 10.0,
}


def system_table(*names: str) -> Callable[[Producer], Producer]:
    """Register the producer of a system table."""

    def register(producer: Producer) -> Producer:
        for name in names:
            assert name not in _PRODUCERS, name
            _PRODUCERS[name] = producer
        return producer

    return register


def built_in_table(*names: str) -> Callable[[Callable[[], Iterable[Record]]], object]:
    """Register the producer of a system table about what is built in: its rows never change."""

    def register(producer: Callable[[], Iterable[Record]]) -> object:
        _BUILT_IN.update(names)
        return system_table(*names)(lambda _view: producer())

    return register


def role_table(name: str) -> Callable[[RoleProducer], RoleProducer]:
    """Register the producer of a system view that shows each role something else."""

    def register(producer: RoleProducer) -> RoleProducer:
        assert name not in _BY_ROLE, name
        _BY_ROLE[name] = producer
        return producer

    return register


def live_table(name: str) -> Callable[[LiveProducer], LiveProducer]:
    """Register the producer of a system view whose rows change without the catalog."""

    def register(producer: LiveProducer) -> LiveProducer:
        assert name not in _LIVE, name
        _LIVE[name] = producer
        return producer

    return register


def _arrange(records: Iterable[Record], names: tuple[str, ...]) -> list[Row]:
    return [tuple(map(record.get, names)) for record in records]


def _shown(records: Iterable[Record], names: tuple[str, ...], view: CatalogView) -> list[Row]:
    """Arrange records, with the OID of pg_catalog in the place of its annex's."""
    if annex_id := view.annex_id:
        schemas = [name for name in names if name.endswith(("namespace", "refobjid"))]
        records = (
            {**record, **{name: PG_CATALOG_ID for name in schemas if record.get(name) == annex_id}}
            for record in records
        )
    return _arrange(records, names)


class _Source:
    """How a table's rows are made, and for how long they hold."""

    def __init__(
        self, name: str, columns: tuple[tuple[str, SqlType], ...], postgres: PostgresVersion
    ) -> None:
        self._postgres = postgres
        self._name = name
        self._columns = tuple(column for column, _ in columns)
        self._types = tuple(sql_type for _, sql_type in columns)
        namings = BY_NAME.get(name, ())
        self.schema_keys = frozenset(self._columns.index(each.schema) for each in namings)
        named = {column for each in namings for column in each.names}
        if name in _RELATION_STATISTICS:
            self.schema_keys = frozenset([self._columns.index("schemaname")])
            named = set(COUNTED_KEYS)
        self.keys = self.schema_keys | {
            position
            for position, (column, sql_type) in enumerate(columns)
            if column in named
            or (name in _BY_ROLE and column in _OWN_NAMES)
            or (name in _PRODUCERS and sql_type in (OID, NAME) and not column.endswith(_COARSE))
        }
        """The columns to find rows by: those that hold OIDs and names."""
        producer = _PRODUCERS.get(name)
        self._kept = None
        if producer is not None and name in KEPT:
            self._kept = RowsByRelation(
                name,
                printing_as(postgres, lambda view: _shown(producer(view), self._columns, view)),
            )
        self._make: Callable[..., list[Row]] = printing_as(postgres, self._produce)
        self._derived = derived_from_definitions if name in _OF_DEFINITIONS else derived
        if name == "pg_namespace":
            self._derived = derived_from_surroundings
        self._built_in = MadeRows()
        self._others = IndexedRows(())
        self._others_basis: tuple[object, ...] = ()

    def row_count(self, snapshot: CatalogSnapshot) -> float:
        """Estimate the number of rows."""
        if self._name == "pg_namespace":
            return _COARSE_VALUES + snapshot.schema_count
        return 100.0 + _ROWS_PER_RELATION.get(self._name, 1.0) * snapshot.relation_count

    def value_counts(self, snapshot: CatalogSnapshot) -> dict[int, float]:
        """Estimate how many values each key has. Many schemas are taken to repeat their names."""
        rows, schemas = self.row_count(snapshot), _COARSE_VALUES + snapshot.schema_count
        if self._name == "pg_namespace":
            return dict.fromkeys(self.keys, rows)
        oids = rows / _ROWS_PER_KEY
        names = max(oids * _COARSE_VALUES / schemas, _COARSE_VALUES)
        counts = {at: oids if self._types[at] is OID else names for at in self.keys}
        return counts | dict.fromkeys(self.schema_keys, schemas)

    def rows(self, context: ExecutionContext) -> SequenceOf[Row]:
        """Return all rows."""
        view = self._view(context)
        if self._name in _LIVE:
            return self._make(context, view)
        return self._all(context, view, self._made(context, view)).rows

    def find(self, context: ExecutionContext, positions: tuple[int, ...]) -> RowLookup:
        """Return what gives the rows with some values in some columns."""
        view = self._view(context)
        made = self._made(context, view)
        searches = context.cache[self] = context.cache.get(self, 0) + 1
        if (made.all and positions in made.all.groups) or searches > singles_max(view, made):
            return partial(self._all(context, view, made).find, positions)
        makers = RowMakers(
            partial(self._all, context, view, made),
            partial(self._about, context, view),
            partial(self._without_subject, context, view),
        )
        columns = {self._columns[position]: position for position in positions}
        return RowSearch(self._name, columns, view, made, makers).find

    async def gather(
        self, context: ExecutionContext, positions: tuple[int, ...], sought: list[Row]
    ) -> RowLookup:
        """Do as ``find`` for a statistics view of relations.

        An execution asks the nodes about what it seeks first, and for anything else about all.
        """
        asked: dict[frozenset[int] | None, IndexedRows] = context.cache.setdefault(self, {})
        ids = None if None in asked else self._relation_ids(context, positions, sought)
        if asked and ids not in asked:
            ids = None
        if ids not in asked:
            if ids is None:
                rows = await context.cluster_rows(self._name)
            else:
                rows = await context.session.relation_statistics(self._name, sorted(ids))
            asked[ids] = IndexedRows(self._narrowed(rows))
        return partial(asked[ids].find, positions)

    def _relation_ids(
        self, context: ExecutionContext, positions: tuple[int, ...], sought: list[Row]
    ) -> frozenset[int] | None:
        if len(sought) > _GATHERED_KEYS_MAX:
            return None
        view, columns = self._view(context), [self._columns[at] for at in positions]
        found: set[int] = set()
        for values in sought:
            subjects = counted_subjects(view, dict(zip(columns, values, strict=True)))
            found.update(each.id for each in subjects if each.NAMES == Table.NAMES)
            if len(found) > _GATHERED_RELATIONS_MAX:
                return None
        return frozenset(found)

    def sparse_rows(
        self, test: Callable[[Descriptor], object], context: ExecutionContext
    ) -> SequenceOf[Row]:
        """Return the rows about the subjects that pass a test."""
        view = self._view(context)
        parts = self._made(context, view).parts
        if test not in parts:
            parts[test] = IndexedRows(self._about(context, view, [*filter(test, view.subjects)]))
        return parts[test].rows

    def _made(self, context: ExecutionContext, view: CatalogView) -> MadeRows:
        """Return what is made of the rows so far, and still holds."""
        if self._name in _BUILT_IN:
            return self._built_in
        by_reader: dict[object, MadeRows]
        if self._name in _LIVE:
            by_reader = context.cache.setdefault((self, view), {})
        else:
            by_reader = self._derived(view.snapshot, (self, view.database_id), lambda _: {})
        reader = self._reader(context)
        made = by_reader[reader] = by_reader.pop(reader) if reader in by_reader else MadeRows()
        if len(by_reader) > _READERS_MAX:
            del by_reader[next(iter(by_reader))]
        return made

    async def cluster_rows(self, context: ExecutionContext) -> SequenceOf[Row]:
        """Return the rows of a view for which other nodes may be asked."""
        return self._narrowed(await context.cluster_rows(self._name))

    def session_rows(self, context: ExecutionContext) -> SequenceOf[Row]:
        """Return the rows of a view of the session's state."""
        return self._narrowed(context.session.system_rows(self._name))

    def _narrowed(self, rows: SequenceOf[Row]) -> SequenceOf[Row]:
        """Pick this version's columns from rows that have those of all versions."""
        given = all_columns(self._name)
        if given == self._columns:
            return rows
        return list(map(itemgetter(*map(given.index, self._columns)), rows))

    def _all(self, context: ExecutionContext, view: CatalogView, made: MadeRows) -> IndexedRows:
        if made.all is None:
            rows = self._make(context, view) if self._kept is None else self._kept.all(view)
            made.all = IndexedRows(rows)
        return made.all

    def _about(
        self, context: ExecutionContext, view: CatalogView, subjects: SequenceOf[Descriptor]
    ) -> SequenceOf[Row]:
        if self._kept is not None:
            return [row for each in subjects for row in self._kept.about(view, each)]
        return self._make(context, view.part(subjects)) if subjects else ()

    def _without_subject(self, context: ExecutionContext, view: CatalogView) -> IndexedRows:
        """Return the rows about no subject: few changes concern them."""
        if self._kept is not None:
            if (rows := self._kept.about(view, None)) is not self._others.rows:
                self._others = IndexedRows(rows)
            return self._others
        basis = self._reader(context), view.database, view.roles, view.schemas
        if self._name in _LIVE or self._others_basis != basis:
            self._others = IndexedRows(self._make(context, view.part(())))
            self._others_basis = basis
        return self._others

    def _reader(self, context: ExecutionContext) -> tuple[object, ...]:
        catalog = context.catalog
        return (catalog.user_id, catalog.search_path_ids()) if self._name in _BY_ROLE else ()

    def _produce(self, context: ExecutionContext, view: CatalogView) -> list[Row]:
        records: Iterable[Record]
        if self._name in _LIVE:
            records = _LIVE[self._name](context, view)
        elif self._name in _BY_ROLE:
            records = _BY_ROLE[self._name](view, context.catalog)
        else:
            records = _PRODUCERS[self._name](view)
        return _shown(records, self._columns, view)

    def _view(self, context: ExecutionContext) -> CatalogView:
        """Return the catalog to list: what asks the session beside it needs the newest."""
        older = context.session.listed_catalog() if self._name in _PRODUCERS else None
        catalog = context.catalog
        view = catalog_view(older or catalog.all_databases, catalog.database_id, self._postgres)
        if self._name in GUARDED:
            refuse_older_dump(self._name, context, view)
        if self._name in WATCHED:
            watch_dump(self._name, context)
        return view


def _rows_of(
    name: str, source: _Source
) -> Callable[[Any], SequenceOf[Row] | Awaitable[SequenceOf[Row]]]:
    if name in _CLUSTER_VIEWS:
        return source.cluster_rows
    if name in _SESSION_VIEWS:
        return source.session_rows
    if name in _LIVE or name in _BY_ROLE or name in _PRODUCERS:
        return source.rows
    return no_rows


def _key(table: SystemTable) -> str:
    is_standard = table.schema_id == INFORMATION_SCHEMA_ID
    return f"information_schema.{table.name}" if is_standard else table.name


def _virtual(table: SystemTable, postgres: PostgresVersion) -> VirtualTable:
    key = _key(table)
    typmods = tuple(column.typmod for column in table.columns)
    columns = tuple((column.name, column.type) for column in table.columns)
    unlisted = tuple((column.name, column.type) for column in table.unlisted)
    source = _Source(key, columns + unlisted, postgres)
    return VirtualTable(
        oid=table.oid,
        schema_id=table.schema_id,
        name=table.name,
        columns=columns,
        rows=_rows_of(key, source),
        is_view=table.is_view,
        typmods=typmods if any(typmod != NO_TYPMOD for typmod in typmods) else (),
        keys=frozenset(position for position in source.keys if position < len(columns)),
        find=None if key in _RELATION_STATISTICS else source.find,
        gather=source.gather if key in _RELATION_STATISTICS else None,
        sparse=tuple(
            (position, partial(source.sparse_rows, SPARSE[key][name]))
            for position, (name, _) in enumerate(columns)
            if name in SPARSE.get(key, ())
        ),
        row_count=source.row_count,
        value_counts=source.value_counts,
        schema_keys=source.schema_keys,
        unlisted=unlisted,
        postgres=postgres,
    )


@cache
def listed_tables(postgres: PostgresVersion) -> tuple[VirtualTable, ...]:
    """Return those of pg_catalog and information_schema, once all producers are imported."""
    known = set(map(_key, (*system_tables(postgres), *later_tables(postgres))))
    unknown = {*BY_NAME, *BY_OID, *_OF_DEFINITIONS, *_PRODUCERS, *_BY_ROLE, *_LIVE} - known
    assert not unknown, unknown
    return tuple(_virtual(table, postgres) for table in system_tables(postgres))


def unlisted_tables(postgres: PostgresVersion) -> tuple[VirtualTable, ...]:
    """Return those of later versions, which a query can read all the same."""
    return tuple(_virtual(table, postgres) for table in later_tables(postgres))
