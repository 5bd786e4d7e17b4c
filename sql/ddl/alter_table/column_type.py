"""ALTER TABLE ... ALTER COLUMN ... TYPE: what depends on the type follows it, or forbids it.

Source: PostgreSQL docs, "ALTER TABLE".
"""

from __future__ import annotations

from typing import TYPE_CHECKING

import msgspec

from sql.ast.deparse_names import quote_identifier
from sql.ast.pins import pins_of, unpinned, with_pins
from sql.ast.query import ColumnRef, Expression, Pinned, StringLiteral
from sql.ast.sequences import SequenceOptions
from sql.ast.walk import strip_spans
from sql.binder.statement import new_state
from sql.catalog.descriptor import (
    Column,
    Descriptor,
    Sequence,
    Table,
    View,
    is_materialized,
)
from sql.catalog.descriptors.collations import locale_of
from sql.catalog.descriptors.publications import PublishedTable
from sql.catalog.descriptors.routines import Routine
from sql.catalog.index_statistics import keeping_statistics_of
from sql.catalog.key_orders import column_equality
from sql.catalog.keys import row_identity
from sql.catalog.lookup.row_types import layouts_of
from sql.ddl.address import ObjectAddress
from sql.ddl.alter_table.relabel import is_relabel
from sql.ddl.alter_table.value_changes import value_change
from sql.ddl.clauses.places import placed_in_18, without_position
from sql.ddl.distribution.distribution_key import (
    options_by_present_names,
)
from sql.ddl.distribution.row_layout import (
    follow_primary_key,
    unclustered,
)
from sql.ddl.drop.dependency import describe_address, index_uses
from sql.ddl.expressions.binding import bind_over
from sql.ddl.expressions.rewrite import columns_in, repinned, storable
from sql.ddl.expressions.system_names import columns_for
from sql.ddl.expressions.type_use import columns_holding, type_defined_by
from sql.ddl.expressions.virtual_columns import check_virtual_expression, check_virtual_type
from sql.ddl.keys.index_classes import check_by_method, retyped
from sql.ddl.keys.key_collations import (
    may_cluster_by,
    ordered_index,
    require_same_equality,
    with_collation,
)
from sql.ddl.naming.types import (
    check_collation,
    check_column_type,
    resolve_type,
)
from sql.ddl.tables.columns import check_identity_type
from sql.ddl.tables.constraints import require_comparable
from sql.ddl.tables.sequence import change_sequence
from sql.ddl.tables.statistics import with_new_type
from sql.ddl.tables.temporal_keys import require_period
from sql.errors import (
    DatatypeMismatch,
    FeatureNotSupported,
    InvalidColumnDefinition,
    WrongObjectType,
)
from sql.functions.builtin import REGISTRY
from sql.functions.naming.reg import RegResolver
from sql.types.domains import type_collation
from sql.types.locales.names import PLAIN
from sql.types.typmod import format_type

if TYPE_CHECKING:
    from sql.ast.ddl import AlterColumnType
    from sql.binder.bound import BoundExpr
    from sql.catalog.descriptor import Index
    from sql.ddl.environment import DdlCatalog
    from sql.ddl.tables.editor import TableEditor
    from sql.types.base import SqlType


async def alter_type(editor: TableEditor, action: AlterColumnType) -> None:
    """Give a column another type, its identity sequence and its default too."""
    column = editor.column(action.name)
    table = editor.table
    with placed_in_18():
        new_type, typmod = resolve_type(editor.env.catalog, action.type_name)
    check_column_type(column.name, new_type)
    if column.generated is not None and action.using is not None:
        raise InvalidColumnDefinition(
            "cannot specify USING when altering type of generated column",
            detail=f'Column "{column.name}" is a generated column.',
        ).in_18(action.span)
    if column.is_virtual:
        check_virtual_type(column.name, new_type)
    if column.identity:
        check_identity_type(msgspec.structs.replace(column, type_oid=new_type.oid))
    collation = check_collation(editor.env, action.collation, new_type)
    if table.foreign is not None:
        _check_foreign(editor, action)
    elif action.using is not None:
        # A constant gets its value from the conversion, not from the expression.
        with without_position(unless=not isinstance(action.using, StringLiteral)):
            bind_over(
                editor.env,
                action.using,
                (editor.old or table).visible_columns,
                relation=table.name,
                purpose="using",
                target=msgspec.structs.replace(column, type_oid=new_type.oid, typmod=typmod),
            )
    elif not column.is_virtual and not _can_assign(editor, column.type, new_type):
        shown = RegResolver(editor.env.catalog).type_name(new_type.oid, typmod)
        raise DatatypeMismatch(
            f'column "{column.name}" cannot be cast automatically to type {shown}',
            hint=f'You might need to specify "USING {quote_identifier(column.name)}::{shown}".',
        )
    _refuse_dependents(editor, column)
    changed = editor.change_column(
        column.position,
        type_oid=new_type.oid,
        typmod=typmod,
        missing_value=b"",
        collation=collation,
        storage="",
        compression="",
        layouts=layouts_of(editor.env.catalog, new_type),
    )
    editor.change(statistics_objects=with_new_type(editor.env, editor.table, changed))
    editor.change(indexes=tuple(_retyped(editor, i, changed) for i in editor.table.indexes))
    _forget_statistics(editor, changed)
    _check_foreign_keys(editor, changed)
    _analyze_checks(editor, changed)
    if column.default is not None:
        editor.change_column(column.position, default=_converted(editor, column.default, changed))
    if column.generated is not None and (column.is_virtual or editor.env.catalog.user_casts()):
        generated = _converted(editor, column.generated, changed, "generated")
        editor.change_column(column.position, generated=generated)
    is_recollated = _is_recollated(editor, column, changed)
    is_reordered = _orderings(table) != _orderings(editor.table)
    if column.is_virtual:
        editor.validate_virtual(changed)
    elif is_recollated or is_reordered or not _keeps_values(editor, action, column, changed):
        expression = action.using if action.using is not None else ColumnRef((column.name,))
        stored = (editor.old or table).column_by_name.get(column.name, column)
        change = value_change(editor.env, stored, changed, expression)
        editor.convert(column.position, strip_spans(expression), change)
    else:
        editor.change_column(column.position, missing_value=column.missing_value)
    if column.position in row_identity(table) and not may_cluster_by(editor.env, changed):
        _make_primary_an_index(editor)
    elif column.position in table.distribute_by:
        editor.follow_distribution_key()
    if column.identity:
        sequence = editor.env.overlay.snapshot.get(column.sequence_id)
        assert isinstance(sequence, Sequence), column
        await change_sequence(editor.env, sequence, SequenceOptions(data_type=action.type_name))


def _check_foreign(editor: TableEditor, action: AlterColumnType) -> None:
    """Refuse what would need stored values converted: any type will do for a foreign column."""
    table = editor.table
    if action.using is not None:
        raise WrongObjectType(f'"{table.name}" is not a table')
    for holder, column in columns_holding(editor.env, type_defined_by(table)):
        raise FeatureNotSupported(
            f'cannot alter foreign table "{table.name}"'
            f' because column "{holder.name}.{column.name}" uses its row type'
        )


def _orderings(table: Table) -> list[str]:
    return [key.ordering for index in table.indexes for key in index.keys]


def _is_recollated(editor: TableEditor, column: Column, changed: Column) -> bool:
    """Tell whether a column compares otherwise, and a key, an index or a check rests on that."""
    default, table = editor.env.catalog.default_locale(), editor.table
    old, new = (
        locale_of(c.collation or type_collation(c.type), default) for c in (column, changed)
    )
    if old == new:
        return False
    if table.referenced_by and column_equality(column) not in (PLAIN, column_equality(changed)):
        _refuse_referenced(editor, column)
    if any(column.name in columns_in(check.expression) for check in table.checks):
        editor.validate_checks()
    is_unclustered = column.position in table.clustering_key and not new.is_deterministic
    return is_unclustered or any(index_uses(table, i, column.position) for i in table.indexes)


def _refuse_referenced(editor: TableEditor, column: Column) -> None:
    """Raise 0A000 if rows may refer to it by a spelling that a new collation tells apart."""
    table = editor.table
    for other in filter(None, map(editor.env.overlay.snapshot.table, table.referenced_by)):
        for key in other.foreign_keys:
            if key.referenced_table_id == table.id and column.position in key.referenced_columns:
                raise FeatureNotSupported(
                    "cannot change the nondeterministic collation of a referenced column",
                    detail=f'Constraint "{key.name}" of table "{other.name}" refers to it.',
                    hint="Drop the constraint first, and add it again.",
                )


def _make_primary_an_index(editor: TableEditor) -> None:
    """Store the rows by a hidden key: the primary key's bytes do not tell them apart any more."""
    env, table = editor.env, editor.table
    editor.table = follow_primary_key(env, table, unclustered(env, table))
    editor.change(options=options_by_present_names(table))
    editor.follow_distribution_key()
    editor.needs_rewrite = True


def _keeps_values(
    editor: TableEditor, action: AlterColumnType, column: Column, changed: Column
) -> bool:
    """Tell whether the rows, and the entries of all indexes, stay as they are."""
    using = action.using
    if using is not None and not (isinstance(using, ColumnRef) and using.parts == (column.name,)):
        return False
    if not is_relabel(column, changed, is_utc=editor.env.settings.is_utc):
        return False
    # An expression over the column may give another value under the new type.
    return column.type_oid == changed.type_oid or not any(
        index_uses(editor.table, index, column.position)
        for index in editor.table.indexes
        if index.predicate is not None
        or any(k.expression is not None or k.chosen_class is not None for k in index.keys)
    )


def _forget_statistics(editor: TableEditor, column: Column) -> None:
    """Drop what ANALYZE knew of a column and its indexes: those are values of the former type."""
    table = editor.table
    others = {index.id for index in table.indexes if not index_uses(table, index, column.position)}
    if (known := keeping_statistics_of(table, others).statistics) is not None:
        columns = tuple(each for each in known.columns if each.position != column.position)
        editor.change(statistics=msgspec.structs.replace(known, columns=columns))


def _retyped(editor: TableEditor, index: Index, column: Column) -> Index:
    """Return an index with the types and operator classes that follow from a column's new type."""
    env, table = editor.env, editor.table
    if not index_uses(table, index, column.position):
        return index
    if index.without_overlaps:
        require_period(table.columns[index.keys[-1].position])
    keys = []
    for key in index.keys:
        if key.expression is None:
            keys.append(retyped(env, key, table.columns[key.position].type, index.method))
            continue
        expression, bound = _bound_anew(editor, key.expression, "index")
        typed = msgspec.structs.replace(
            key, expression=expression, type_oid=bound.type.oid, typmod=bound.typmod
        )
        keys.append(retyped(env, typed, bound.type, index.method))
    if index.predicate is not None:
        predicate, _ = _bound_anew(editor, index.predicate, "predicate")
        index = msgspec.structs.replace(index, predicate=predicate)
    collated = tuple(with_collation(env, table, key, ()) for key in keys)
    changed = ordered_index(env, table, msgspec.structs.replace(index, keys=collated))
    check_by_method(env, table, changed)
    return changed


def _bound_anew(
    editor: TableEditor, stored: Expression, purpose: str
) -> tuple[Expression, BoundExpr]:
    """Bind a part of an index with the casts and operators that there are now."""
    env, table, bare = editor.env, editor.table, unpinned(stored)
    with without_position():
        bound = bind_over(env, bare, table.visible_columns, relation=table.name, purpose=purpose)
    return repinned(env, bare, bound, table), bound


def _analyze_checks(editor: TableEditor, changed: Column) -> None:
    """Store the checks on a column with the casts that its new type needs."""
    env, table = editor.env, editor.table
    for check in table.checks:
        if changed.name in columns_in(check.expression):
            columns = columns_for(table, check.expression)
            bare = unpinned(check.expression)
            bound = bind_over(env, bare, columns, relation=table.name, purpose="check")
            editor.change_check(check, expression=storable(env, bare, bound, table))


def _check_foreign_keys(editor: TableEditor, changed: Column) -> None:
    """Refuse a type that the foreign keys from and to a column cannot compare."""
    table, snapshot = editor.table, editor.env.overlay.snapshot
    for other_id in sorted({table.id, *table.referenced_by}):
        other = table if other_id == table.id else snapshot.table(other_id)
        assert other is not None, other_id
        for key in other.foreign_keys:
            parent = snapshot.table(key.referenced_table_id)
            assert parent is not None, key
            target = table if parent.id == table.id else parent
            for own, referenced in zip(key.columns, key.referenced_columns, strict=True):
                pair = other.columns[own], target.columns[referenced]
                if changed in pair:
                    require_comparable(key.name, *pair, is_temporal=key.has_period)
                    require_same_equality(editor.env.catalog, key.name, *pair)


def _converted(
    editor: TableEditor, stored: Expression, changed: Column, purpose: str = "default"
) -> Expression:
    """Return a default or a generation expression with the cast to its column's new type."""
    env, table = editor.env, editor.table
    # Only that cast is looked up now.
    whole = Pinned(unpinned(stored), pins_of(stored))
    try:
        bound = bind_over(
            env,
            whole,
            columns_for(table, stored),
            relation=table.name,
            purpose=purpose,
            target=changed,
        )
    except DatatypeMismatch:
        noun = "default" if purpose == "default" else "generation expression"
        raise DatatypeMismatch(
            f'{noun} for column "{changed.name}" cannot be cast automatically'
            f" to type {format_type(changed.type, changed.typmod)}"
        ) from None
    if changed.is_virtual:
        check_virtual_expression(bound)
    return with_pins(stored, pins_of(repinned(env, whole, bound, table)))


def refuse_readers(env: DdlCatalog, owner: Descriptor, position: int, name: str) -> None:
    """Raise 0A000 if a view, rule, trigger or routine relies on a column's or attribute's type."""
    for user in (owner, *env.overlay.snapshot.users(owner.id, Descriptor)):
        for need in user.needed:
            if (need.on, need.column) != (owner.id, position):
                continue
            reader = describe_address(env, ObjectAddress(need.kind, user.id, need.part))
            if need.kind == "trigger":
                how = "in a trigger definition"
            elif need.kind == "policy":
                how = "in a policy definition"
            elif isinstance(user, PublishedTable):
                how = "by a publication WHERE clause"
            elif need.kind == "rule":
                how = "by a view or rule"
            elif isinstance(user, Routine):
                how = "by a function or procedure"
            elif need.kind == "object" and (isinstance(user, View) or is_materialized(user)):
                how, reader = "by a view or rule", f"rule _RETURN on {reader}"
            else:
                continue
            raise FeatureNotSupported(
                f"cannot alter type of a column used {how}",
                detail=f'{reader} depends on column "{name}"',
            )


def _refuse_dependents(editor: TableEditor, column: Column) -> None:
    table = editor.table
    refuse_readers(editor.env, editor.old or table, column.position, column.name)
    for other in table.visible_columns:
        if other.generated is not None and column.name in columns_in(other.generated):
            raise FeatureNotSupported(
                "cannot alter type of a column used by a generated column",
                detail=f'Column "{column.name}" is used by generated column "{other.name}".',
            )


def _can_assign(editor: TableEditor, source: SqlType, target: SqlType) -> bool:
    """Tell whether a value of one type may be stored in a column of another."""
    resolver = new_state(editor.env.catalog, REGISTRY, ()).resolver
    return resolver.can_coerce(source, target, "assignment")
