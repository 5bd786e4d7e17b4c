"""CHECK, PRIMARY KEY, UNIQUE and FOREIGN KEY on a table under change.

Source: PostgreSQL docs, "Constraints", "CREATE TABLE", "ALTER TABLE".
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

import msgspec

from sql.binder.scopes.scope import SYSTEM_COLUMNS
from sql.catalog.catalog import VirtualTable
from sql.catalog.descriptor import (
    PRIMARY_INDEX_ID,
    Check,
    Column,
    ForeignKey,
    Index,
    IndexKey,
    Table,
    is_plain_table,
)
from sql.catalog.inheritance.partitioned_indexes import all_indexes, is_complete
from sql.catalog.keys import has_rowid
from sql.ddl.clauses.options import check_options
from sql.ddl.expressions.binding import bind_over
from sql.ddl.expressions.comparing import is_same_expression
from sql.ddl.expressions.rewrite import columns_in, storable
from sql.ddl.expressions.system_names import columns_for, refuse_system_columns
from sql.ddl.expressions.virtual_columns import refuse_virtual
from sql.ddl.keys.index_classes import index_options
from sql.ddl.keys.key_collations import may_cluster_by, require_same_equality
from sql.ddl.naming.names import index_column_names, join_column_names
from sql.ddl.naming.objects import (
    find_any,
    kind_of,
    system_catalog,
    undefined,
)
from sql.ddl.naming.types import check_indexable
from sql.ddl.tables.temporal_keys import check_period_marks, check_period_reference, temporal_index
from sql.errors import (
    DatatypeMismatch,
    DuplicateColumn,
    DuplicateObject,
    DuplicateTable,
    FeatureNotSupported,
    InvalidForeignKey,
    InvalidObjectDefinition,
    InvalidTableDefinition,
    ObjectNotInPrerequisiteState,
    UndefinedColumn,
    UndefinedObject,
    WrongObjectType,
)
from sql.rewording import is_an_index
from sql.types.catalog import TEXT, VARCHAR
from sql.types.methods import is_text_like
from sql.versions import Change

if TYPE_CHECKING:
    from sql.ast.ddl import CheckConstraint, ForeignKeyConstraint, UniqueConstraint
    from sql.catalog.snapshot import CatalogSnapshot
    from sql.ddl.tables.editor import TableEditor
    from sql.types.base import SqlType

_KEY_FAMILIES: Final = (
    frozenset(("int2", "int4", "int8")),
    frozenset(("float4", "float8")),
    frozenset(("text", "varchar", "name")),
    frozenset(("date", "timestamp", "timestamptz")),
    frozenset(("inet", "cidr")),
)


def add_check(editor: TableEditor, constraint: CheckConstraint, *, is_new: bool) -> Check | None:
    """Add a CHECK constraint; None if it has become one with an inherited one."""
    refusal = 'system column "{}" reference in check constraint is invalid'
    refuse_system_columns(editor.table, constraint.expression, refusal)
    editor.let_name_itself(constraint.expression)
    bound = bind_over(
        editor.env,
        constraint.expression,
        columns_for(editor.table, constraint.expression),
        relation=editor.table.name,
        purpose="check",
    )
    name = constraint.name
    if name:
        if is_new and name in {check.name for check in editor.table.checks if check.is_local}:
            raise DuplicateObject(f'check constraint "{name}" already exists')
    else:
        known = {*editor.table.column_by_name, "tableoid"}
        mentioned = [name for name in columns_in(constraint.expression) if name in known]
        name = editor.choose_constraint_name(mentioned[0] if len(mentioned) == 1 else "", "check")
    is_enforced = constraint.enforced is not False
    is_added = merge_check(
        editor,
        Check(
            id=editor.env.overlay.allocate_id(),
            name=name,
            expression=storable(editor.env, constraint.expression, bound, editor.table),
            validated=is_enforced and (is_new or not constraint.not_valid),
            enforced=is_enforced,
            no_inherit=constraint.no_inherit,
        ),
    )
    return editor.table.checks[-1] if is_added else None


def merge_check(editor: TableEditor, check: Check) -> bool:
    """Add a check, the table's own or a parent's; False if it became one with a check there is."""
    table = editor.table
    if check.no_inherit and table.partitioning is not None:
        raise InvalidTableDefinition(
            f'cannot add NO INHERIT constraint to partitioned table "{table.name}"'
        )
    known = next((each for each in table.checks if each.name == check.name), None)
    may_merge = known is not None and (
        editor.old is None or not check.is_local or not (known.is_local or table.is_partition)
    )
    if (
        known is None
        or not may_merge
        or not is_same_expression(editor.env, table, known.expression, check.expression)
    ):
        editor.require_free_constraint(check.name)
        editor.add_check(check)
        return True
    above, below = (known, check) if check.is_local else (check, known)
    for is_conflict, kind in (
        (known.no_inherit, "non-inherited"),
        (known.inherited and check.no_inherit, "inherited"),
        (check.validated and known.enforced and not known.validated, "NOT VALID"),
        (above.enforced and not below.enforced, "NOT ENFORCED"),
    ):
        if is_conflict:
            raise InvalidObjectDefinition(
                f'constraint "{check.name}" conflicts with {kind} constraint on relation'
                f' "{table.name}"'
            )
    editor.env.notice(
        "NOTICE", "00000", f'merging constraint "{check.name}" with inherited definition'
    )
    if check.enforced and not known.enforced:
        known = msgspec.structs.replace(known, enforced=True, validated=True)
        editor.validate_check(known)
    editor.change_check(
        known,
        comment=known.comment or check.comment,
        inherited=known.inherited + check.inherited,
        is_local=(known.is_local or check.is_local) and not table.is_partition,
    )
    return False


def constraint_id(table: Table, name: str) -> int | None:
    """Return the OID of a table's constraint by name."""
    items: tuple[Check | ForeignKey, ...] = (*table.checks, *table.foreign_keys)
    for item in items:
        if item.name == name:
            return item.id
    for index in table.indexes:
        if index.constraint and index.name == name:
            return index.constraint_id
    if table.primary_name and table.primary_name == name:
        return table.primary_id + 1
    return None


def key_columns(editor: TableEditor, constraint: UniqueConstraint) -> tuple[Column, ...]:
    """Return the columns of a key in its order; 42703, 42701 and 42704 for bad ones."""
    what = "primary key" if constraint.primary else "unique"
    result: list[Column] = []
    for name in constraint.columns:
        column = named_in_key(editor, name, constraint)
        if column in result:
            raise DuplicateColumn(
                f'column "{name}" appears twice in {what} constraint', span=constraint.span
            )
        check_indexable(column.type)
        result.append(column)
    return tuple(result)


def named_in_key(editor: TableEditor, name: str, constraint: UniqueConstraint) -> Column:
    """Find a column of a key; UndefinedColumn (42703)."""
    column = editor.table.column_by_name.get(name)
    if column is not None:
        return column
    if editor.old is None:
        raise UndefinedColumn(f'column "{name}" named in key does not exist', span=constraint.span)
    raise UndefinedColumn(f'column "{name}" named in key does not exist')


def _key_name(
    editor: TableEditor, constraint: UniqueConstraint, columns: tuple[Column, ...]
) -> str:
    if constraint.name:
        if editor.is_name_taken(constraint.name):
            raise DuplicateTable(f'relation "{constraint.name}" already exists')
        editor.require_free_constraint(constraint.name)
        return constraint.name
    if constraint.primary:
        return editor.choose_relation_name("", "pkey", constraint=True)
    names = [*(column.name for column in columns), *constraint.include]
    return editor.choose_relation_name(
        join_column_names(index_column_names(names)), "key", constraint=True
    )


def has_primary_key(table: Table) -> bool:
    """Tell whether a table has a primary key, clustering or added later."""
    return bool(table.primary_name) or any(index.primary for index in table.indexes)


def add_key(editor: TableEditor, constraint: UniqueConstraint) -> None:
    """Add a UNIQUE constraint, or a PRIMARY KEY on columns that are NOT NULL by now.

    A new table's primary key becomes its clustering key, unless it is deferrable: two rows may have
    the same for a while then.
    """
    table = editor.table
    if constraint.primary and has_primary_key(table):
        raise InvalidTableDefinition(
            f'multiple primary keys for table "{table.name}" are not allowed',
            span=constraint.span if editor.old is None else None,
        )
    if constraint.using_index:
        _adopt_index(editor, constraint)
    else:
        _add_new_key(editor, constraint)
    if constraint.primary and editor.old is not None:
        editor.follow_distribution_key()


def _add_new_key(editor: TableEditor, constraint: UniqueConstraint) -> None:
    table = editor.table
    columns = key_columns(editor, constraint)
    include = tuple(named_in_key(editor, name, constraint).position for name in constraint.include)
    if constraint.primary:
        refuse_virtual(table, (*(each.position for each in columns), *include), "primary keys")
    if constraint.without_overlaps:
        options = index_options(editor.env, "gist", constraint.options)
    else:
        options = check_options("index", constraint.options)
    name = _key_name(editor, constraint, columns)
    editor.note_index(name, "PRIMARY KEY" if constraint.primary else "UNIQUE")
    may_cluster = constraint.primary and not (constraint.deferrable or constraint.without_overlaps)
    may_cluster &= all(may_cluster_by(editor.env, column) for column in columns)
    if may_cluster and (editor.old is None or has_rowid(table)):
        first = editor.env.overlay.allocate_id()
        second = editor.env.overlay.allocate_id()
        assert second > first
        editor.change(
            clustering_key=tuple(column.position for column in columns),
            primary_name=name,
            primary_id=first,
            primary_include=include,
            primary_options=options,
        )
        if editor.old is not None:
            _recluster(editor, table)
        return
    index = Index(
        id=editor.env.overlay.allocate_id(),
        name=name,
        owner=table.owner,
        index_id=table.next_index_id,
        keys=tuple(IndexKey(position=column.position) for column in columns),
        unique=True,
        nulls_not_distinct=constraint.nulls_not_distinct,
        primary=constraint.primary,
        include=include,
        constraint=True,
        constraint_id=editor.env.overlay.allocate_id(),
        deferrable=constraint.deferrable,
        initially_deferred=constraint.initially_deferred,
        options=options,
    )
    if constraint.without_overlaps:
        index = temporal_index(editor, constraint, index)
    editor.add_index(index)


def _recluster(editor: TableEditor, old: Table) -> None:
    """Move the rows from their hidden key to the primary key.

    A rewrite, once, for the sake of every later look-up.
    """
    editor.change_column(old.clustering_key[-1], dropped=True, not_null=False)
    editor.change(distribute_by=(), nullable_tenant=())
    editor.needs_rewrite = True


def _adopt_index(editor: TableEditor, constraint: UniqueConstraint) -> None:
    """ADD CONSTRAINT ... USING INDEX: the index becomes the constraint's."""
    table = editor.table
    if table.partitioning is not None:
        raise FeatureNotSupported(
            "ALTER TABLE / ADD CONSTRAINT USING INDEX is not supported on partitioned tables"
        )
    name = constraint.using_index
    found = next((index for index in table.indexes if index.name == name), None)
    if found is None:
        raise UndefinedObject(f'index "{name}" does not exist', span=constraint.span)
    if found.constraint:
        raise ObjectNotInPrerequisiteState(
            f'index "{name}" is already associated with a constraint', span=constraint.span
        )
    if found.state != "public":
        raise ObjectNotInPrerequisiteState(f'index "{name}" is not valid', span=constraint.span)
    for problem, text in (
        (not found.unique, f'"{name}" is not a unique index'),
        (
            any(key.expression is not None for key in found.keys),
            f'index "{name}" contains expressions',
        ),
        (found.predicate is not None, f'"{name}" is a partial index'),
    ):
        if problem:
            raise WrongObjectType(
                text,
                detail="Cannot create a primary key or unique constraint using such an index.",
                span=constraint.span,
            )
    for number, key in enumerate(found.keys, 1):
        if key.descending or key.nulls_first or key.collation or key.operator_class:
            raise WrongObjectType(
                f'index "{name}" column number {number} does not have default sorting behavior',
                detail="Cannot create a primary key or unique constraint using such an index.",
                span=constraint.span,
            )
    new_name = constraint.name or name
    if new_name != name:
        editor.require_free_constraint(new_name)
        if editor.is_name_taken(new_name):
            raise DuplicateTable(f'relation "{new_name}" already exists')
        editor.env.notice(
            "NOTICE",
            "00000",
            f'ALTER TABLE / ADD CONSTRAINT USING INDEX will rename index "{name}" to "{new_name}"',
        )
    if (
        constraint.primary
        and found.nulls_not_distinct
        and Change.DISTINCT_PRIMARY_KEYS in editor.env.catalog.postgres.changes
    ):
        raise InvalidTableDefinition("primary keys cannot use NULLS NOT DISTINCT indexes")
    changed = msgspec.structs.replace(
        found,
        name=new_name,
        primary=constraint.primary,
        constraint=True,
        constraint_id=editor.env.overlay.allocate_id(),
        deferrable=constraint.deferrable,
        initially_deferred=constraint.initially_deferred,
    )
    if changed.deferrable:
        editor.rebuild_index(found, changed)
    else:
        editor.change(indexes=tuple(changed if i is found else i for i in table.indexes))


def _referenced_table(editor: TableEditor, constraint: ForeignKeyConstraint) -> Table:
    name = constraint.referenced_table
    own = editor.table
    if (
        editor.old is None
        and name.name == own.name
        and (not name.schema or editor.env.catalog.schema_name(own.schema_id) == name.schema)
    ):
        return own
    found = find_any(editor.env, name)
    if found is None:
        raise undefined(editor.env, name)
    if kind_of(found) == "index":
        raise is_an_index(name.name)
    if isinstance(found, VirtualTable):
        raise system_catalog(found)
    if not is_plain_table(found) or found.foreign is not None:
        raise WrongObjectType(f'referenced relation "{name.name}" is not a table')
    if found.id == own.id:
        return own
    if found.temporary_session and own.unlogged:
        raise InvalidTableDefinition(
            "constraints on unlogged tables may reference only permanent or unlogged tables"
        )
    if (found.temporary_session or found.unlogged) and not (own.temporary_session or own.unlogged):
        raise InvalidTableDefinition(
            "constraints on permanent tables may reference only permanent tables"
        )
    if own.temporary_session and not found.temporary_session:
        raise InvalidTableDefinition(
            "constraints on temporary tables may reference only temporary tables"
        )
    return found


def _foreign_columns(table: Table, names: tuple[str, ...]) -> tuple[Column, ...]:
    result: list[Column] = []
    for name in names:
        column = table.column_by_name.get(name)
        if column is None and (name in SYSTEM_COLUMNS or name == "tableoid"):
            raise FeatureNotSupported("system columns cannot be used in foreign keys")
        if column is None:
            raise UndefinedColumn(
                f'column "{name}" referenced in foreign key constraint does not exist'
            )
        result.append(column)
    return tuple(result)


def primary_positions(table: Table) -> tuple[int, tuple[int, ...], bool] | None:
    """Return (index id, row positions, deferrable) of a table's primary key, None without one."""
    if table.primary_name:
        return PRIMARY_INDEX_ID, table.clustering_key, False
    for index in table.indexes:
        if index.primary:
            return index.index_id, tuple(key.position for key in index.keys), index.deferrable
    return None


def _referenced_key(
    snapshot: CatalogSnapshot,
    table: Table,
    columns: tuple[Column, ...] | None,
    *,
    has_period: bool = False,
) -> tuple[int, tuple[int, ...], dict[int, int]]:
    """Return (index id, key positions in its order.

    Position by position) of the key a foreign key relies on.
    """
    whole = {i.index_id for i in all_indexes(table) if is_complete(snapshot, table, i.id)}
    primary = primary_positions(table)
    if primary is not None and primary[0] not in whole:
        primary = None
    if columns is None:
        if primary is None:
            raise UndefinedObject(f'there is no primary key for referenced table "{table.name}"')
        candidates = [primary]
    else:
        candidates = [] if primary is None or has_period else [primary]
        candidates.extend(
            (index.index_id, tuple(key.position for key in index.keys), index.deferrable)
            for index in table.indexes
            if (index.keeps_periods_apart if has_period else index.is_key)
            and (not has_period or index.keys[-1].position == columns[-1].position)
            and index.index_id in whole
            and index.state == "public"
            and index.predicate is None
            and all(key.expression is None for key in index.keys)
        )
    deferrable_found = False
    wanted = None if columns is None else sorted(column.position for column in columns)
    for index_id, positions, deferrable in candidates:
        if wanted is not None and sorted(positions) != wanted:
            continue
        if deferrable:
            deferrable_found = True
            continue
        return index_id, positions, {position: n for n, position in enumerate(positions)}
    if deferrable_found:
        kind = "primary key" if columns is None else "unique constraint"
        raise ObjectNotInPrerequisiteState(
            f'cannot use a deferrable {kind} for referenced table "{table.name}"'
        )
    raise InvalidForeignKey(
        f'there is no unique constraint matching given keys for referenced table "{table.name}"'
    )


def _are_comparable(referencing: SqlType, referenced: SqlType, *, is_temporal: bool) -> bool:
    from sql.functions.builtin import REGISTRY  # noqa: PLC0415 - big, needed here only

    if referencing is referenced or (is_text_like(referencing) and referenced in (TEXT, VARCHAR)):
        return True
    families = () if is_temporal else _KEY_FAMILIES  # Those of gist have one type each.
    if any(referencing.name in family and referenced.name in family for family in families):
        return True
    cast = REGISTRY.find_cast(referencing, referenced)
    return cast is not None and cast.context == "implicit"


def require_comparable(name: str, column: Column, target: Column, *, is_temporal: bool) -> None:
    """DatatypeMismatch (42804) if a foreign key cannot compare two columns."""
    if not _are_comparable(column.type.base, target.type.base, is_temporal=is_temporal):
        raise DatatypeMismatch(
            f'foreign key constraint "{name}" cannot be implemented',
            detail=f'Key columns "{column.name}" and "{target.name}" are of incompatible'
            f" types: {column.type.display_name} and {target.type.display_name}.",
        )


def add_foreign_key(editor: TableEditor, constraint: ForeignKeyConstraint) -> None:
    """Add a FOREIGN KEY constraint."""
    if constraint.match == "partial":
        raise FeatureNotSupported("MATCH PARTIAL not yet implemented", span=constraint.span)
    own, snapshot = editor.table, editor.env.overlay.snapshot
    referenced = _referenced_table(editor, constraint)
    columns = _foreign_columns(own, constraint.columns)
    action_columns = _action_columns(own, columns, constraint)
    if constraint.referenced_columns:
        targets = _foreign_columns(referenced, constraint.referenced_columns)
        check_period_marks(constraint)
        if len(set(constraint.referenced_columns)) < len(targets):
            raise InvalidForeignKey(
                "foreign key referenced-columns list must not contain duplicates"
            )
        index_id, _, _ = _referenced_key(
            snapshot, referenced, targets, has_period=constraint.has_period
        )
    else:
        index_id, positions, _ = _referenced_key(snapshot, referenced, None)
        targets = tuple(referenced.columns[position] for position in positions)
    check_period_reference(constraint, referenced, index_id)
    if len(columns) != len(targets):
        raise InvalidForeignKey(
            "number of referencing and referenced columns for foreign key disagree"
        )
    if referenced.id != own.id:
        positions = tuple(target.position for target in targets)
        editor.env.catalog.check_column_privileges(referenced, "x", positions)
    name = constraint.name
    if name:
        editor.require_free_constraint(name)
    else:
        name = editor.choose_constraint_name(
            join_column_names(column.name for column in columns), "fkey"
        )
    for column, target in zip(columns, targets, strict=True):
        require_comparable(name, column, target, is_temporal=constraint.has_period)
        require_same_equality(editor.env.catalog, name, column, target)
    _refuse_actions_on_generated(columns, constraint)
    refuse_virtual(own, (column.position for column in columns), "foreign key constraints")
    is_enforced = constraint.enforced is not False
    editor.add_foreign_key(
        ForeignKey(
            id=editor.env.overlay.allocate_id(),
            name=name,
            columns=tuple(column.position for column in columns),
            referenced_table_id=referenced.id,
            referenced_columns=tuple(target.position for target in targets),
            referenced_index_id=index_id,
            has_period=constraint.has_period,
            on_delete=constraint.on_delete,
            on_update=constraint.on_update,
            on_delete_columns=action_columns,
            match_full=constraint.match == "full",
            deferrable=constraint.deferrable or constraint.initially_deferred,
            initially_deferred=constraint.initially_deferred,
            validated=is_enforced and (not constraint.not_valid or editor.old is None),
            enforced=is_enforced,
        )
    )


def _action_columns(
    table: Table, columns: tuple[Column, ...], constraint: ForeignKeyConstraint
) -> tuple[int, ...]:
    found = _foreign_columns(table, constraint.on_delete_columns)
    for column in found:
        if column not in columns:
            from sql.errors import InvalidColumnReference  # noqa: PLC0415 - error path

            raise InvalidColumnReference(
                f'column "{column.name}" referenced in ON DELETE SET action must be part of'
                " foreign key"
            )
    return tuple(dict.fromkeys(column.position for column in found))


def _refuse_actions_on_generated(
    columns: tuple[Column, ...], constraint: ForeignKeyConstraint
) -> None:
    if not any(column.generated is not None for column in columns):
        return
    from sql.errors import SqlSyntaxError  # noqa: PLC0415 - error path

    for event, action, refused in (
        ("UPDATE", constraint.on_update, ("cascade", "set null", "set default")),
        ("DELETE", constraint.on_delete, ("set null", "set default")),
    ):
        if action in refused:
            raise SqlSyntaxError(
                f"invalid ON {event} action for foreign key constraint containing generated column"
            )
