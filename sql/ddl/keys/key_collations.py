"""The collations of new keys, of indexes and partitions, and the order that follows from them.

Source: PostgreSQL docs, "Indexes and Collations".
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from msgspec.structs import replace

from sql.ast.query import Collate
from sql.binder.collations.derivation import UNDETERMINED
from sql.binder.statement import derived_collation
from sql.catalog.descriptor import NO_INPUTS
from sql.catalog.descriptors.collations import locale_of
from sql.catalog.key_orders import column_equality
from sql.catalog.key_versions.key_changes import key_version_for
from sql.catalog.lookup.collation_names import collation_name
from sql.catalog.lookup.row_types import attributes_of, layouts_of
from sql.ddl.naming.types import check_collation
from sql.errors import CollationMismatch, FeatureNotSupported
from sql.functions.texts.collated import collatable, collation_of_type, indeterminate
from sql.indexes.classes import key_type
from sql.types.catalog import known_type
from sql.types.collated import CollationKey, ordering_of
from sql.types.domains import type_collation
from sql.types.locales.names import PLAIN
from sql.types.ranges.range import UserRangeType
from sql.versions import Change

if TYPE_CHECKING:
    from sql.ast.query import Expression
    from sql.catalog.catalog import Catalog
    from sql.catalog.descriptor import Column, Index, IndexKey, Table
    from sql.ddl.environment import DdlCatalog
    from sql.types.base import SqlType
    from sql.types.locales.names import Locale

_BY_BYTES: Final = ("text_pattern_ops", "varchar_pattern_ops", "bpchar_pattern_ops")


def without_clauses(
    expression: Expression, written: tuple[str, ...]
) -> tuple[Expression, tuple[str, ...]]:
    """Return a key without the COLLATE clauses around it, and the outermost one's name."""
    while isinstance(expression, Collate):
        written = written or expression.collation
        expression = expression.operand
    return expression, written


def _own_collation(table: Table, key: IndexKey) -> str:
    own = table.columns[key.position].collation if key.position >= 0 else key.own_collation
    return own or collation_of_type(key_type(table, key))


def with_collation(
    env: DdlCatalog, table: Table, key: IndexKey, written: tuple[str, ...], noun: str = "index"
) -> IndexKey:
    """Return a key with the collation that is written or was, and with its expression's; 42P22."""
    sql_type = key_type(table, key)
    given = (check_collation(env, written, sql_type) or "default") if written else key.collation
    if not collatable(sql_type):
        return replace(key, collation="", own_collation="")
    if key.expression is not None:
        own = derived_collation(key.expression, table, env.catalog)
        if own == UNDETERMINED.collation:
            if not given:
                raise indeterminate(f"{noun} expression")
            return replace(key, collation=given, own_collation="")
        key = replace(key, own_collation="" if own == collation_of_type(sql_type) else own)
    return replace(key, collation="" if given == _own_collation(table, key) else given)


def _key_locale(env: DdlCatalog, table: Table, key: IndexKey) -> Locale:
    if not collatable(key_type(table, key)):
        return PLAIN
    return locale_of(key.collation or _own_collation(table, key), env.catalog.default_locale())


def ordered_key(env: DdlCatalog, table: Table, key: IndexKey, *, is_sorted: bool) -> IndexKey:
    """Return a key with its ordering. One that is not sorted needs none where bytes are equal."""
    _refuse_hidden_collation(env, key_type(table, key))
    locale = _key_locale(env, table, key)
    if key.operator_class in _BY_BYTES and not locale.is_deterministic:
        raise FeatureNotSupported(
            "nondeterministic collations are not supported for operator class"
            f' "{key.operator_class}"'
        )
    is_plain = not is_sorted or "_pattern_ops" in _class_name(key)
    return replace(
        key, ordering="" if is_plain and locale.is_deterministic else ordering_of(locale)
    )


def _class_name(key: IndexKey) -> str:
    return key.operator_class if key.chosen_class is None else key.chosen_class.name


def ordered_index(env: DdlCatalog, table: Table, index: Index) -> Index:
    """Return an index whose keys have the orderings of today."""
    for key in index.keys if index.operators else ():
        if not _key_locale(env, table, key).is_deterministic:
            raise FeatureNotSupported(
                "nondeterministic collations are not supported for exclusion constraints"
            )
    if not index.is_ordered:
        for key in index.keys:
            _refuse_hidden_collation(env, key_type(table, key))
        return index
    keys = (ordered_key(env, table, key, is_sorted=index.method == "btree") for key in index.keys)
    return replace(index, keys=tuple(keys))


def with_key_version(env: DdlCatalog, index: Index) -> Index:
    """Return an index that is about to get all its entries; an older node may still add its own."""
    return replace(index, key_version=key_version_for(env.has_feature), outside_inputs=NO_INPUTS)


def _hidden_collation(env: DdlCatalog, sql_type: SqlType) -> str:
    """Name what in a type compares otherwise than a key of it would, "" if nothing does."""
    inner = (sql_type.element or sql_type).base
    inner = inner.member or inner
    if isinstance(inner, UserRangeType) and isinstance(inner.bound_key, CollationKey):
        return "a range in a locale's order"
    for layout in layouts_of(env.catalog, sql_type):
        attributes = attributes_of(env.catalog, known_type(layout.type_oid)) or ()
        for each in (each for each in attributes if not each.dropped):
            collation = each.collation or type_collation(known_type(each.type_oid))
            if not locale_of(collation).is_deterministic:
                return "a row with a nondeterministic collation"
    return ""


def _refuse_hidden_collation(env: DdlCatalog, sql_type: SqlType) -> None:
    if noun := _hidden_collation(env, sql_type):
        raise FeatureNotSupported(f"{noun} is not supported as a key")


def may_cluster_by(env: DdlCatalog, column: Column) -> bool:
    """Tell whether rows can be stored by a column: their keys are its bytes, whatever ICU does."""
    return column_equality(column) == PLAIN and not _hidden_collation(env, column.type)


def require_same_equality(catalog: Catalog, name: str, column: Column, target: Column) -> None:
    """Raise 42P21 if a foreign key joins a nondeterministic collation and another one."""
    if Change.KEY_COLLATIONS not in catalog.postgres.changes:
        return
    own, other = (each.collation or collation_of_type(each.type) for each in (column, target))
    if own != other and not (locale_of(own).is_deterministic and locale_of(other).is_deterministic):
        raise CollationMismatch(
            f'foreign key constraint "{name}" cannot be implemented',
            detail=f'Key columns "{column.name}" of the referencing table and "{target.name}" of '
            "the referenced table have incompatible collations: "
            f'"{collation_name(catalog, own)}" and "{collation_name(catalog, other)}".  '
            "If either collation is nondeterministic, then both collations have to be the same.",
        )
