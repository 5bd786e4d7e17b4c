"""CREATE TABLE, LIKE, and CREATE TABLE AS.

Source: PostgreSQL docs, "CREATE TABLE", "CREATE TABLE AS".
"""

from __future__ import annotations

from collections import Counter
from typing import TYPE_CHECKING, Final, Literal

import msgspec

from sql.ast.ddl import (
    CheckConstraint,
    ColumnDefinition,
    CreateTable,
    CreateTableAs,
    ForeignKeyConstraint,
    GeneratedConstraint,
    LikeClause,
    NotNullConstraint,
    TableConstraint,
    UniqueConstraint,
)
from sql.ast.indexes import ExclusionConstraint, StorageOption
from sql.ast.sequences import SequenceOptions
from sql.binder.collations.derivation import UNDETERMINED
from sql.catalog.base import NotNull, TypeDescriptor
from sql.catalog.catalog import VirtualTable
from sql.catalog.descriptor import NO_INPUTS, Column, Sequence, Table, View, ViewColumn
from sql.catalog.descriptors.user_types import Composite
from sql.catalog.inheritance.identities import shown_column
from sql.catalog.inheritance.partitioned_indexes import all_indexes
from sql.catalog.key_versions.key_changes import key_version_for
from sql.catalog.listed.not_nulls import not_nulls_of
from sql.catalog.lookup.row_types import attributes_in, layouts_of
from sql.ddl.clauses.options import (
    check_options,
    is_loading_dump,
    refuse_for_partitioned,
)
from sql.ddl.distribution.distribution import distributed
from sql.ddl.distribution.distribution_key import with_first_distribution_key
from sql.ddl.distribution.row_layout import with_rowid
from sql.ddl.expressions.binding import query_columns
from sql.ddl.naming.names import index_column_names, join_column_names
from sql.ddl.naming.objects import (
    creation_schema,
    find_any,
    initial_acl,
    is_temporary,
    kind_of,
    name_exists,
    undefined,
)
from sql.ddl.naming.routine_names import require_type_usage
from sql.ddl.naming.types import check_column_type
from sql.ddl.partitions.keys import inherit_indexes, spread_keys
from sql.ddl.partitions.links import current
from sql.ddl.partitions.partition_by import partitioning_of
from sql.ddl.partitions.partitions import NewPartition
from sql.ddl.relations.exclusion import add_exclusion
from sql.ddl.tables.columns import (
    Definition,
    analyze_definition,
    append_column,
    give_values,
    new_column,
    refuse_system_name,
    set_generated,
)
from sql.ddl.tables.constraints import add_check, add_foreign_key, add_key, merge_check
from sql.ddl.tables.editor import TableEditor
from sql.ddl.tables.foreign_options import set_column_options
from sql.ddl.tables.foreign_tables import require_possible
from sql.ddl.tables.inheritance import Heritage, link_child, named_parents
from sql.ddl.tables.not_nulls import create_not_nulls, declared_not_null
from sql.ddl.tables.statistics import copy_statistics
from sql.ddl.tables.table_methods import partitioned_method_id, table_method_id
from sql.ddl.tables.table_settings import require_tablespace, storage_of
from sql.ddl.tables.typed_tables import table_type, typed_columns
from sql.ddl.user_types.enums import refuse_type_name
from sql.errors import (
    DuplicateColumn,
    DuplicateTable,
    FeatureNotSupported,
    IndeterminateCollation,
    InvalidObjectDefinition,
    InvalidTableDefinition,
    SqlSyntaxError,
    UndefinedObject,
    WrongObjectType,
)
from sql.types.catalog import TEXT, UNKNOWN, type_by_oid
from sql.versions import Change

if TYPE_CHECKING:
    from collections.abc import Iterable

    from sql.ast.query import QualifiedName
    from sql.ddl.environment import DdlCatalog, DdlEnvironment

_LIKE_PARTS: Final = frozenset(
    (
        "comments",
        "compression",
        "constraints",
        "defaults",
        "generated",
        "identity",
        "indexes",
        "statistics",
        "storage",
    )
)


async def create_table(env: DdlEnvironment, statement: CreateTable) -> str:
    """CREATE TABLE."""
    name = statement.name
    schema_id = creation_schema(env, name, temporary=statement.temporary, placed=True)
    if name_exists(env, schema_id, name.name, if_not_exists=statement.if_not_exists):
        return "CREATE TABLE"
    if statement.on_commit and not is_temporary(env, schema_id):
        raise InvalidTableDefinition("ON COMMIT can only be used on temporary tables")
    editor = new_table(
        env,
        name.name,
        schema_id,
        statement.options,
        on_commit=statement.on_commit,
    )
    if statement.partition_by is not None:
        _check_partitioned(env, statement)
    set_keeping(env, editor, statement)
    await build_table(editor, statement)
    return "CREATE TABLE"


async def build_table(editor: TableEditor, statement: CreateTable) -> None:
    """Give a new table its columns, constraints and parents, and store it."""
    await _Builder(editor).build(statement)


def _check_partitioned(env: DdlCatalog, statement: CreateTable) -> None:
    if statement.inherits:
        raise InvalidObjectDefinition("cannot create partitioned table as inheritance child")
    if not is_loading_dump(env.catalog):  # ALTER TABLE may have given it any option.
        refuse_for_partitioned(statement.options)
    if statement.unlogged and Change.PARTITIONED_STORAGE in env.catalog.postgres.changes:
        raise FeatureNotSupported("partitioned tables cannot be unlogged")
    if statement.tablespace == "pg_default":
        raise FeatureNotSupported("cannot specify default tablespace for partitioned relations")


def set_keeping(
    env: DdlCatalog, editor: TableEditor, statement: CreateTable | CreateTableAs
) -> None:
    """Take UNLOGGED, USING and TABLESPACE."""
    if statement.unlogged and editor.table.temporary_session:
        raise InvalidTableDefinition(
            "only temporary relations may be created in temporary schemas",
            span=statement.name.span if isinstance(statement, CreateTable) else None,
        )
    require_tablespace(statement.tablespace or "pg_default")
    if isinstance(statement, CreateTableAs) or statement.partition_by is None:
        editor.change(method_id=table_method_id(env, statement.method))
    else:
        editor.change(method_id=partitioned_method_id(env, statement.method))
    editor.change(unlogged=statement.unlogged)


def new_table(
    env: DdlEnvironment,
    name: str,
    schema_id: int,
    options: tuple[StorageOption, ...],
    *,
    on_commit: Literal["", "preserve rows", "delete rows", "drop"] = "",
) -> TableEditor:
    """Return an editor over an empty table that is not stored yet."""
    refuse_type_name(env, schema_id, name)
    table_id = env.overlay.allocate_id()
    return TableEditor(
        env,
        Table(
            id=table_id,
            name=name,
            owner=env.catalog.user_id,
            acl=initial_acl(env, "r", schema_id),
            schema_id=schema_id,
            storage_id=table_id,
            columns=(),
            clustering_key=(),
            options=check_options("table", options),
            temporary_session=env.session_id if is_temporary(env, schema_id) else 0,
            on_commit="" if on_commit == "preserve rows" else on_commit,
            key_version=key_version_for(env.has_feature),
            outside_inputs=NO_INPUTS,
        ),
    )


async def finish_new(editor: TableEditor) -> Table:
    """Give a table without primary key its hidden one, check its distribution, and store it."""
    for column in editor.table.columns:
        if layouts := layouts_of(editor.env.catalog, column.type):
            editor.change_column(column.position, layouts=layouts)
    if not editor.table.primary_name:
        editor.table = with_rowid(editor.table)
    placed = await distributed(editor.env, editor.table)
    editor.table = with_first_distribution_key(editor.env, placed)
    await editor.store()
    return editor.table


def _require_distinct(names: Iterable[str]) -> None:
    for name, count in Counter(names).items():
        if count > 1:
            raise DuplicateColumn(f'column "{name}" specified more than once')


class _Builder:
    """One CREATE TABLE: elements in the order PostgreSQL takes them."""

    def __init__(self, editor: TableEditor) -> None:
        self.editor = editor
        self.env = editor.env
        self.constraints: list[TableConstraint] = []
        self.generated: list[tuple[int, GeneratedConstraint]] = []
        self.likes: list[tuple[Table, frozenset[str]]] = []
        self.not_nulls: list[tuple[str, NotNull]] = []
        self.heritage = Heritage(editor)

    async def build(self, statement: CreateTable) -> None:
        """Add all elements and store the table."""
        definitions: list[Definition | LikeClause | TableConstraint] = []
        if statement.of_type is not None:
            try:
                composite = table_type(self.env, statement.of_type)
            except UndefinedObject as error:
                raise error.in_18(statement.of_type.span) from None
            self.editor.change(of_type=composite.id)
            definitions += typed_columns(self.env, composite, statement)
        partition = None
        if statement.partition_of is not None:
            partition = NewPartition(self.editor, statement.partition_of)
            definitions += await partition.begin(statement)
            self.not_nulls += partition.not_nulls
        for element in statement.elements:
            match element:
                case ColumnDefinition() if statement.of_type or statement.partition_of:
                    pass
                case ColumnDefinition():
                    definitions.append(
                        analyze_definition(self.env, element, self.editor.table.name)
                    )
                case _:
                    definitions.append(element)
        _require_distinct(each.source.name for each in definitions if isinstance(each, Definition))
        parents = await named_parents(self.editor, statement.inherits)
        for parent in parents:
            self.heritage.take(parent)
        for definition in definitions:
            match definition:
                case LikeClause():
                    await self._copy_columns(definition)
                case Definition():
                    await self._add(definition)
                case NotNullConstraint():
                    wanted = declared_not_null(self.env.settings, definition)
                    self.not_nulls.append((definition.column, wanted))
                case _:
                    self.constraints.append(definition)
        self.heritage.finish()
        for constraint in self.constraints:
            require_possible(self.editor.table, constraint)
        self._require_one_primary()
        for position, generated in self.generated:  # So none can read a later one.
            self.editor.change_column(position, generated=generated.expression)
        for position, generated in self.generated:
            set_generated(self.editor, position, generated)
        if statement.partition_by is not None:
            partitioning = partitioning_of(self.env, self.editor.table, statement.partition_by)
            self.editor.change(partitioning=partitioning)
        self._add_checks()
        self._add_not_nulls()
        if partition is not None:
            inherit_indexes(self.editor, current(self.env, self.editor.table.parent_ids[0]))
        self._add_keys()
        for source, parts in self.likes:
            if "statistics" in parts:
                copy_statistics(self.editor, source, comments="comments" in parts)
        for constraint in self.constraints:
            if isinstance(constraint, ForeignKeyConstraint):
                add_foreign_key(self.editor, constraint)
        for parent in parents:
            link_child(self.env, parent.id, self.editor.table.id)
        await finish_new(self.editor)
        await spread_keys(self.env, self.editor.table.id, None)
        if partition is not None:
            await partition.finish()

    async def _add(self, definition: Definition) -> None:
        own = new_column(self.editor, definition)
        if own.name in self.editor.table.column_by_name:
            own = msgspec.structs.replace(own, storage="")  # An inherited column keeps its own.
        column = self._place(own)
        self.heritage.override(column, definition)
        await set_column_options(self.editor, column.name, definition.source.foreign_options)
        await give_values(self.editor, column, definition)
        if definition.generated is not None:
            self.generated.append((column.position, definition.generated))
        if definition.not_null_constraint is not None:
            self.not_nulls.append((column.name, definition.not_null_constraint))
        self.constraints.extend(definition.table_constraints)

    def _place(self, column: Column) -> Column:
        """Append a column of the table's own, unless it has inherited one of this name."""
        if merged := self.heritage.merge(column):
            return merged
        if column.name in self.editor.table.column_by_name:
            raise DuplicateColumn(f'column "{column.name}" specified more than once')
        return append_column(self.editor, column)

    def _require_one_primary(self) -> None:
        primaries = [c for c in self.constraints if isinstance(c, UniqueConstraint) and c.primary]
        if len(primaries) > 1:
            raise InvalidTableDefinition(
                f'multiple primary keys for table "{self.editor.table.name}" are not allowed',
                span=primaries[1].span,
            )

    def _add_not_nulls(self) -> None:
        known = self.editor.table.column_by_name
        for key in self.constraints:
            if isinstance(key, UniqueConstraint) and key.primary:
                self.not_nulls += ((name, NotNull("")) for name in key.columns if name in known)
        create_not_nulls(self.editor, self.not_nulls)

    def _add_checks(self) -> None:
        for constraint in self.constraints:
            if isinstance(constraint, CheckConstraint):
                add_check(self.editor, constraint, is_new=True)
        for source, parts in self.likes:
            if "constraints" not in parts:
                continue
            for check in source.checks:
                merge_check(
                    self.editor,
                    msgspec.structs.replace(
                        check,
                        inherited=0,
                        is_local=True,
                        id=self.env.overlay.allocate_id(),
                        comment=check.comment if "comments" in parts else "",
                    ),
                )

    def _add_keys(self) -> None:
        keys = [c for c in self.constraints if isinstance(c, UniqueConstraint)]
        keys.sort(key=lambda constraint: not constraint.primary)
        for source, parts in self.likes:
            if "indexes" in parts:
                self._copy_primary(source, bool(keys and keys[0].primary))
        seen: list[tuple[object, ...]] = []
        for constraint in keys:
            # PRIMARY KEY and UNIQUE over the same columns make one index, as do two equal UNIQUEs.
            shape = (
                constraint.columns,
                constraint.include,
                constraint.nulls_not_distinct,
                constraint.without_overlaps,
                constraint.deferrable,
                constraint.initially_deferred,
            )
            if not constraint.name and shape in seen and not constraint.primary:
                continue
            seen.append(shape)
            add_key(self.editor, constraint)
        for each in self.constraints:
            if isinstance(each, ExclusionConstraint):
                add_exclusion(self.editor, each)
        for source, parts in self.likes:
            if "indexes" in parts:
                self._copy_indexes(source, keep_comments="comments" in parts)

    async def _copy_columns(self, clause: LikeClause) -> None:
        name = clause.table
        found = find_any(self.env, name) or self.env.catalog.find_type(name.name, name.schema)
        if isinstance(found, VirtualTable | View | Composite):
            if isinstance(found, Composite):
                require_type_usage(self.env, found.id)
            for each in attributes_in(found) or ():
                if not each.dropped:
                    refuse_system_name(each.name)
                    self._append_plain(each.name, each.type_oid, each.typmod, each.collation)
            return
        if found is None or isinstance(found, TypeDescriptor):
            raise undefined(self.env, name, placed=True)
        if not isinstance(found, Table):
            plural = "indexes" if kind_of(found) == "index" else "sequences"
            raise WrongObjectType(
                f'relation "{clause.table.name}" is invalid in LIKE clause',
                detail=f"This operation is not supported for {plural}.",
                span=clause.table.span,
            )
        self.env.catalog.check_privilege(found, "r")
        await self.env.locks.lock_table(found.id, "access share")
        parts: set[str] = set()
        for including, what in clause.options:
            chosen = _LIKE_PARTS if what == "all" else {what}
            parts = parts | chosen if including else parts - chosen
        if self.editor.table.foreign is not None:
            parts -= {"compression", "identity", "indexes", "storage"}
        for column in found.visible_columns:
            await self._copy_column(shown_column(self.env.catalog, found, column), parts)
        for position, own in not_nulls_of(found).items():
            comment = own.comment if "comments" in parts else ""
            copy = msgspec.structs.replace(own, comment=comment, is_local=True)
            self.not_nulls.append((found.columns[position].name, copy))
        self.likes.append((found, frozenset(parts)))

    def _append_plain(
        self,
        name: str,
        type_oid: int,
        typmod: int,
        collation: str,
        storage: str = "",
        compression: str = "",
    ) -> Column:
        columns = self.editor.table.columns
        column = Column(
            name=name,
            type_oid=type_oid,
            position=len(columns),
            number=len(columns) + 1,
            typmod=typmod,
            collation=collation,
            storage=storage,
            compression=compression,
        )
        return self._place(column)

    async def _copy_column(self, column: Column, parts: set[str]) -> None:
        from sql.ddl.tables.columns import add_identity  # noqa: PLC0415 - one branch

        new = self._append_plain(
            column.name,
            column.type_oid,
            column.typmod,
            column.collation,
            storage=(column.storage or storage_of(column.type)) if "storage" in parts else "",
            compression=column.compression if "compression" in parts else "",
        )
        if column.generated is not None and "generated" in parts:
            self.heritage.allow_generation(new, is_virtual=column.is_virtual)
            self.editor.change_column(
                new.position, generated=column.generated, is_virtual=column.is_virtual
            )
        self.editor.change_column(
            new.position,
            default=(column.default if "defaults" in parts else None) or new.default,
            comment=column.comment if "comments" in parts else "",
        )
        sequence = self.env.overlay.snapshot.get(column.sequence_id)
        if column.identity and "identity" in parts and isinstance(sequence, Sequence):
            await add_identity(
                self.editor,
                new,
                always=column.identity == "always",
                options=SequenceOptions(
                    increment=sequence.increment,
                    min_value=sequence.min_value,
                    max_value=sequence.max_value,
                    start=sequence.start,
                    cache=sequence.cache,
                    cycle=sequence.cycle,
                ),
            )

    def _by_name(self, source: Table, position: int) -> int:
        return self.editor.table.column_by_name[source.columns[position].name].position

    def _copy_primary(self, source: Table, has_own: bool) -> None:  # noqa: FBT001 - private
        from sql.ddl.tables.constraints import primary_positions  # noqa: PLC0415

        primary = primary_positions(source)
        if primary is None:
            return
        if has_own:
            raise InvalidTableDefinition(
                f'multiple primary keys for table "{self.editor.table.name}" are not allowed'
            )
        names = tuple(source.columns[position].name for position in primary[1])
        index = next((index for index in source.indexes if index.primary), None)
        included = source.primary_include if index is None else index.include
        add_key(
            self.editor,
            UniqueConstraint(
                primary=True,
                columns=names,
                include=tuple(source.columns[position].name for position in included),
                deferrable=index is not None and index.deferrable,
                initially_deferred=index is not None and index.initially_deferred,
                without_overlaps=index is not None and index.without_overlaps,
            ),
        )

    def _copy_indexes(self, source: Table, *, keep_comments: bool) -> None:
        for index in all_indexes(source):
            if index.primary:
                if keep_comments and self.editor.table.primary_name:
                    self.editor.change(primary_comment=index.comment)
                if self.editor.table.primary_name:
                    self.editor.change(primary_options=index.options)
                continue
            keys = tuple(
                key
                if key.expression is not None
                else msgspec.structs.replace(key, position=self._by_name(source, key.position))
                for key in index.keys
            )
            parts = [
                key.expression if key.expression is not None else source.columns[key.position].name
                for key in index.keys
            ]
            names = index_column_names(parts)
            names.extend(source.columns[position].name for position in index.include)
            self.editor.add_index(
                msgspec.structs.replace(
                    index,
                    state="public",
                    parent_oid=0,
                    id=self.env.overlay.allocate_id(),
                    owner=self.editor.table.owner,
                    name=self.editor.choose_relation_name(
                        join_column_names(names),
                        "excl" if index.operators else "key" if index.constraint else "idx",
                        constraint=index.constraint,
                    ),
                    index_id=self.editor.table.next_index_id,
                    keys=keys,
                    include=tuple(self._by_name(source, p) for p in index.include),
                    constraint_id=self.env.overlay.allocate_id() if index.constraint else 0,
                    comment=index.comment if keep_comments else "",
                )
            )


async def create_table_as(env: DdlEnvironment, statement: CreateTableAs) -> str:
    """CREATE TABLE AS and SELECT INTO.

    The tag is ``SELECT n``, or CREATE TABLE AS when no query was run.
    """
    name: QualifiedName = statement.name
    schema_id = creation_schema(env, name, temporary=statement.temporary)
    from sql.ddl.naming.objects import find_in  # noqa: PLC0415 - message differs from CREATE TABLE

    if find_in(env, schema_id, name.name) is not None:
        if not statement.if_not_exists:
            raise DuplicateTable(f'relation "{name.name}" already exists')
        env.notice("NOTICE", "42P07", f'relation "{name.name}" already exists, skipping')
        return "CREATE TABLE AS"
    if statement.on_commit and not is_temporary(env, schema_id):
        raise InvalidTableDefinition("ON COMMIT can only be used on temporary tables")
    editor = new_table(env, name.name, schema_id, statement.options, on_commit=statement.on_commit)
    set_keeping(env, editor, statement)
    editor.change(columns=result_columns(statement, await query_columns(env, statement.query)))
    table = await finish_new(editor)
    if not statement.with_data:
        return "CREATE TABLE AS"
    return f"SELECT {await env.rows.run_query_into(statement.query, table)}"


def result_columns(statement: CreateTableAs, output: tuple[ViewColumn, ...]) -> tuple[Column, ...]:
    """Return the columns of a table that takes a query's rows, under the names that it is given."""
    if len(statement.columns) > len(output):
        raise SqlSyntaxError("too many column names were specified")
    columns: list[Column] = []
    for position, item in enumerate(output):
        label = statement.columns[position] if position < len(statement.columns) else item.name
        sql_type = type_by_oid(item.type_oid)
        assert sql_type is not None, item
        stored = TEXT if sql_type is UNKNOWN else sql_type
        check_column_type(label, stored)
        if item.collation == UNDETERMINED.collation:
            raise IndeterminateCollation(
                f'no collation was derived for column "{label}"'
                f" with collatable type {stored.display_name}",
                hint="Use the COLLATE clause to set the collation explicitly.",
            )
        if any(column.name == label for column in columns):
            raise DuplicateColumn(f'column "{label}" specified more than once')
        if not statement.materialized_view:  # Its dump loads, and earlier releases have made such.
            refuse_system_name(label)
        columns.append(
            Column(
                name=label,
                type_oid=stored.oid,
                position=position,
                number=position + 1,
                typmod=item.typmod,
                collation=item.collation,
            )
        )
    return tuple(columns)
