"""The ``pg_get_...def`` functions: catalog objects as the SQL that would make them.

Source: PostgreSQL docs, "System Catalog Information Functions".
"""

from functools import partial
from typing import Final

from sql.ast.deparse_names import (
    may_print_otherwise,
    operator_text,
    printed_version,
    quote_identifier,
    quote_literal,
    quotes_all,
)
from sql.ast.deparse_pretty import deparse_indented, is_operation
from sql.ast.pins import unpinned
from sql.ast.query import (
    BinaryOp,
    Coalesce,
    ColumnRef,
    FunctionCall,
    MinMax,
    NullIf,
    NullLiteral,
    OperatorName,
    Select,
    TypeCast,
)
from sql.ast.sql_json import CONSTRUCTORS, form_of
from sql.catalog.catalog import Catalog, VirtualTable
from sql.catalog.descriptor import PG_CATALOG_ID, ForeignKey, Index, IndexKey, Table, View
from sql.catalog.descriptors.collations import collation_oid, user_collation_id
from sql.catalog.descriptors.hash_classes import HashClass
from sql.catalog.descriptors.user_types import Domain
from sql.catalog.inheritance.partitioned_indexes import all_indexes, find_index
from sql.catalog.listed.not_nulls import find_not_null, not_null_text
from sql.catalog.lookup.standard_domains import standard_domain_of_check
from sql.catalog.lookup.types import stored_type_name
from sql.catalog.packaging.extensions import Extension
from sql.functions.context import ExecutionContext
from sql.functions.definitions.as_listed import as_listed, describes
from sql.functions.definitions.node_trees import printable_text
from sql.functions.definitions.partition_texts import referenced_bound
from sql.functions.definitions.policies import POLICY_TREE, policy_tree_text
from sql.functions.definitions.stored_text import (
    check_text,
    printable_check,
    shown,
    statement_text,
    tree_text,
    validity_text,
)
from sql.functions.hashes.hash_classes import class_name
from sql.functions.implementation import implements
from sql.functions.naming.reg import RegResolver
from sql.parser import parse_statements
from sql.types.catalog import REGCLASS, known_type
from sql.types.text_cache import text_cache

_BARE_KEYS: Final = (FunctionCall, ColumnRef, Coalesce, MinMax, NullIf)


def _column_list(table: Table, positions: tuple[int, ...]) -> str:
    return ", ".join(quote_identifier(table.columns[p].name) for p in positions)


def _key_columns(table: Table, positions: tuple[int, ...], key: ForeignKey) -> str:
    if not key.has_period:
        return _column_list(table, positions)
    return f"{_column_list(table, positions[:-1])}, PERIOD {_column_list(table, positions[-1:])}"


def _timing(*, deferrable: bool, deferred: bool) -> str:
    return (" DEFERRABLE" if deferrable else "") + (" INITIALLY DEFERRED" if deferred else "")


def _foreign_key(context: ExecutionContext, table: Table, key: ForeignKey) -> str:
    target = context.catalog.snapshot.table(key.referenced_table_id)
    assert target is not None
    name = RegResolver(context.catalog).output(REGCLASS, target.id)
    text = (
        f"FOREIGN KEY ({_key_columns(table, key.columns, key)}) REFERENCES {name}"
        f"({_key_columns(target, key.referenced_columns, key)})"
    )
    if key.match_full:
        text += " MATCH FULL"
    for event, action, columns in (
        ("UPDATE", key.on_update, ()),
        ("DELETE", key.on_delete, key.on_delete_columns),
    ):
        if action == "no action":
            continue
        text += f" ON {event} {action.upper()}"
        if columns:
            text += f" ({_column_list(table, tuple(columns))})"
    text += _timing(deferrable=key.deferrable, deferred=key.initially_deferred)
    return text + validity_text(key)


def _unique(table: Table, index: Index) -> str:
    positions = tuple(key.position for key in index.keys)
    nulls = " NULLS NOT DISTINCT" if index.nulls_not_distinct else ""
    word = "PRIMARY KEY" if index.primary else f"UNIQUE{nulls}"
    period = " WITHOUT OVERLAPS" if index.without_overlaps else ""
    text = f"{word} ({_column_list(table, positions)}{period})"
    if index.include:
        text += f" INCLUDE ({_column_list(table, index.include)})"
    return text + _timing(deferrable=index.deferrable, deferred=index.initially_deferred)


def _exclusion_operator(catalog: Catalog, table: Table, key: IndexKey, name: str) -> str:
    """Return the operator that comes with a key's type, with its schema if the path needs it."""
    oid = key.type_oid if key.expression is not None else table.columns[key.position].type_oid
    value = TypeCast(NullLiteral(), stored_type_name(known_type(oid).base))
    return operator_text(
        catalog.printable(table, BinaryOp(OperatorName(name), value, value)).operator
    )


def _exclusion(context: ExecutionContext, table: Table, index: Index, *, pretty: bool) -> str:
    keys = (
        key_text(table, k, ordered=True, pretty=pretty, catalog=context.catalog) for k in index.keys
    )
    operators = map(
        partial(_exclusion_operator, context.catalog, table), index.keys, index.operators
    )
    pairs = ", ".join(f"{key} WITH {name}" for key, name in zip(keys, operators, strict=True))
    text = f"EXCLUDE USING {quote_identifier(index.method)} ({pairs})"
    if index.include:
        text += f" INCLUDE ({_column_list(table, index.include)})"
    if index.options:
        text += f" WITH ({options_text(index.options)})"
    if index.predicate is not None:
        predicate = context.catalog.printable(table, index.predicate)
        text += f" WHERE ({tree_text(predicate, bare=pretty)})"
    timing = _timing(deferrable=index.deferrable, deferred=index.initially_deferred)
    return shown(context, text + timing)


@describes("pg_get_constraintdef(oid)", "pg_get_constraintdef(oid,bool)")
def _constraint_definition(context: ExecutionContext, oid: int, pretty: bool = False) -> str | None:  # noqa: FBT001, FBT002
    if found := find_not_null(context.catalog.snapshot, oid):
        return not_null_text(*found)
    owner = context.catalog.snapshot.owner_of_part(oid) or standard_domain_of_check(oid)
    if not isinstance(owner, Table | Domain):
        return None
    for check in owner.checks:
        if check.id == oid:
            printed = printable_check(context.catalog, owner, check)
            return shown(context, f"CHECK {check_text(owner, printed, bare=pretty)}")
    return _key_definition(context, owner, oid, pretty=pretty) if isinstance(owner, Table) else None


def _key_definition(
    context: ExecutionContext, table: Table, oid: int, *, pretty: bool
) -> str | None:
    if table.primary_name and oid == table.primary_id + 1:
        return _unique(table, next(all_indexes(table)))
    for each in table.triggers:
        if each.constraint_id == oid:
            return "TRIGGER" + _timing(deferrable=each.deferrable, deferred=each.initially_deferred)
    for key in table.foreign_keys:
        if key.id == oid:
            return _foreign_key(context, table, key)
    for index in table.indexes:
        if index.constraint and index.constraint_id == oid:
            return (
                _unique(table, index)
                if index.is_key
                else _exclusion(context, table, index, pretty=pretty)
            )
    return None


def options_text(options: tuple[tuple[str, str], ...]) -> str:
    """Return parameters as definitions have them: a value is quoted unless it is a plain name."""
    return ", ".join(
        f"{name}={value if quote_identifier(value) == value else quote_literal(value)}"
        for name, value in options
    )


def _class_text(key: IndexKey, catalog: Catalog | None) -> str:
    """Return a key's operator class with its options, "" if it goes without saying."""
    chosen = key.chosen_class
    if chosen is None or not (key.operator_class or chosen.options):
        return key.operator_class and f" {quote_identifier(key.operator_class)}"
    own = None if catalog is None else catalog.snapshot.get(chosen.class_id)
    if catalog is not None and isinstance(own, HashClass):
        return f" {class_name(catalog, own)}"
    name = quote_identifier(chosen.name)
    extension = None if catalog is None else catalog.snapshot.get(chosen.extension_id)
    home = extension.home_id if isinstance(extension, Extension) else 0
    if catalog is not None and home and home not in catalog.search_path_ids():
        name = f"{quote_identifier(catalog.schema_name(home))}.{name}"
    options = options_text(chosen.options)
    return f" {name} ({options})" if options else f" {name}"


def key_text(
    table: Table, key: IndexKey, *, ordered: bool, pretty: bool, catalog: Catalog | None = None
) -> str:
    """Return a key as definitions have it, with OIDs for users' objects.

    With a catalog, the text means the same under its search path.
    """
    tree = key.expression
    if tree is not None and catalog is not None:
        tree = catalog.printable(table, tree)
    if tree is None:
        text = quote_identifier(table.columns[key.position].name)
    elif isinstance(root := unpinned(tree), _BARE_KEYS) and not (
        is_operation(root) or form_of(root) in CONSTRUCTORS
    ):
        text = tree_text(tree, bare=pretty)
    else:
        text = f"({tree_text(tree, bare=pretty)})"
    if not ordered:
        return text
    if key.collation:
        oid = user_collation_id(key.collation)
        if catalog is not None and catalog.search_path_ids()[0] != PG_CATALOG_ID:
            oid = collation_oid(key.collation)
        text += f" COLLATE {quote_identifier(f'collation {oid}' if oid else key.collation)}"
    text += _class_text(key, catalog)
    if key.descending:
        return text + (" DESC" if key.nulls_first else " DESC NULLS LAST")
    return text + (" NULLS FIRST" if key.nulls_first else "")


@describes("pg_get_indexdef(oid)", "pg_get_indexdef(oid,int4,bool)")
def _index_definition(
    context: ExecutionContext,
    oid: int,
    column: int = 0,
    pretty: bool = False,  # noqa: FBT001, FBT002
) -> str | None:
    found = find_index(context.catalog.snapshot, oid)
    if found is None:
        return None
    table, index = found
    if column:
        names = [
            key_text(table, key, ordered=False, pretty=pretty, catalog=context.catalog)
            for key in index.keys
        ]
        names += [quote_identifier(table.columns[p].name) for p in index.include]
        name = names[column - 1] if 1 <= column <= len(names) else ""
        return shown(context, name)
    schema = f"{quote_identifier(context.catalog.schema_name(table.schema_id))}."
    if pretty and RegResolver(context.catalog).is_visible(table.id):
        schema = ""
    unique = "UNIQUE " if index.is_key else ""
    only = "" if table.partitioning is None else "ONLY "
    columns = ", ".join(
        key_text(table, key, ordered=True, pretty=pretty, catalog=context.catalog)
        for key in index.keys
    )
    text = (
        f"CREATE {unique}INDEX {quote_identifier(index.name)} ON {only}{schema}"
        f"{quote_identifier(table.name)} USING {quote_identifier(index.method)} ({columns})"
    )
    if index.include:
        text += f" INCLUDE ({_column_list(table, index.include)})"
    if index.nulls_not_distinct:
        text += " NULLS NOT DISTINCT"
    if index.options:
        text += f" WITH ({options_text(index.options)})"
    if index.predicate is not None:
        predicate = context.catalog.printable(table, index.predicate)
        text += f" WHERE {tree_text(predicate, bare=pretty)}"
    return shown(context, text)


@describes("pg_get_viewdef(oid)", "pg_get_viewdef(oid,bool)", "pg_get_viewdef(oid,int4)")
def view_definition(
    context: ExecutionContext,
    oid: int,
    pretty: bool | int = False,  # noqa: FBT001, FBT002
) -> str | None:
    """Return the query of a view or materialized view."""
    relation = context.catalog.relation_by_id(oid)
    if isinstance(relation, View):
        names = tuple(column.name for column in relation.columns)
        stored = relation.query
    elif isinstance(relation, Table) and relation.stored_query is not None:
        names = tuple(column.name for column in relation.visible_columns)
        stored = relation.stored_query.query
    else:
        return "" if isinstance(relation, VirtualTable) else None
    stored = context.catalog.printable(relation, stored)
    text = statement_text(context.catalog, stored, names, bare=pretty is not False)
    return shown(context, text) + ";"


@implements("pg_get_viewdef(text)", "pg_get_viewdef(text,bool)", context=True)
def _view_definition_by_name(
    context: ExecutionContext,
    name: str,
    pretty: bool = False,  # noqa: FBT001, FBT002
) -> str | None:
    oid = RegResolver(context.catalog).relation_id(name)
    text: str | None = as_listed(view_definition)(context, oid, pretty)
    return text


@describes("pg_get_expr(pg_node_tree,oid)", "pg_get_expr(pg_node_tree,oid,bool)")
def _expression_text(
    context: ExecutionContext,
    expression: str,
    relation_id: int,
    pretty: bool = False,  # noqa: FBT001, FBT002
) -> str | None:
    """Name the objects in what the system tables hold: SQL text with their OIDs."""
    if expression.startswith(POLICY_TREE):
        return policy_tree_text(context, expression, pretty=pretty)
    if (bound := referenced_bound(context, expression)) is not None:
        return bound
    expression = printable_text(context.catalog, expression, relation_id)
    if pretty or "CASE " in expression or quotes_all() or may_print_otherwise(expression):
        expression = _laid_out(expression, bare=pretty, style=(quotes_all(), printed_version()))
    return shown(context, expression)


@text_cache(maxsize=1000)
def _laid_out(text: str, *, bare: bool, style: object) -> str:
    del style  # A part of the key.
    [parsed] = parse_statements(f"SELECT {text}")
    statement = parsed.statement
    assert isinstance(statement, Select), text
    return ", ".join(deparse_indented(each.expression, bare=bare) for each in statement.targets)
