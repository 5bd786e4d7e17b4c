"""EXCLUDE on a table under change.

Source: PostgreSQL docs, "CREATE TABLE" (EXCLUDE).
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from sql.ast.query import ColumnRef
from sql.binder.bound import CallExpr
from sql.binder.exclusion import bind_conflict_test
from sql.catalog.descriptor import Index
from sql.ddl.keys.index_classes import access_method, check_abilities, index_options
from sql.ddl.naming.names import index_column_names, join_column_names
from sql.ddl.relations.index import index_key, index_predicate
from sql.errors import DuplicateTable, FeatureNotSupported, UndefinedColumn, WrongObjectType
from sql.executor.constraints.key_search import search_for
from sql.indexes.classes import class_of, key_type

if TYPE_CHECKING:
    from sql.ast.indexes import ExclusionConstraint
    from sql.ddl.tables.editor import TableEditor
    from sql.functions.registry import Operator


def add_exclusion(editor: TableEditor, constraint: ExclusionConstraint) -> None:
    """Add the constraint, which is an index that knows its operators."""
    env, table, elements = editor.env, editor.table, constraint.elements
    method = access_method(env, constraint.method)
    check_abilities(method, elements, is_unique=False, includes=bool(constraint.include))
    if not method.can_exclude:
        raise FeatureNotSupported(
            f'access method "{method.name}" does not support exclusion constraints'
        )
    named = [e.expression.parts[0] for e in elements if isinstance(e.expression, ColumnRef)]
    for name in (*named, *constraint.include):
        if name not in table.column_by_name:
            raise UndefinedColumn(f'column "{name}" named in key does not exist')
    index = Index(
        id=env.overlay.allocate_id(),
        name=_name(editor, constraint),
        owner=table.owner,
        index_id=table.next_index_id,
        keys=tuple(index_key(env, table, element, method.name) for element in elements),
        include=tuple(table.column_by_name[name].position for name in constraint.include),
        predicate=index_predicate(env, table, constraint.where),
        constraint=True,
        constraint_id=env.overlay.allocate_id(),
        deferrable=constraint.deferrable,
        initially_deferred=constraint.initially_deferred,
        method=method.name,
        options=index_options(env, method.name, constraint.options),
        operators=tuple(operator.name for operator in constraint.operators),
    )
    _check_operators(editor, index)
    editor.note_index(index.name, "EXCLUDE")
    editor.add_index(index)


def _name(editor: TableEditor, constraint: ExclusionConstraint) -> str:
    if constraint.name:
        if editor.is_name_taken(constraint.name):
            raise DuplicateTable(f'relation "{constraint.name}" already exists')
        editor.require_free_constraint(constraint.name)
        return constraint.name
    parts = [*(element.expression for element in constraint.elements), *constraint.include]
    names = join_column_names(index_column_names(parts))
    return editor.choose_relation_name(names, "excl", constraint=True)


def _check_operators(editor: TableEditor, index: Index) -> None:
    """42883, or WrongObjectType (42809) for one that is not commutative, or not the index's."""
    table, catalog = editor.table, editor.env.catalog
    types = [key_type(table, key) for key in index.keys]
    for number, call in enumerate(bind_conflict_test(catalog, types, index.operators)):
        assert isinstance(call, CallExpr), call
        operator = call.operator
        assert operator is not None
        own = catalog.snapshot.operator(operator.oid)
        if not (operator.commutator == operator.name or (own and own.commutator_id == own.id)):
            raise WrongObjectType(
                f"operator {_signature(operator)} is not commutative",
                detail="Only commutative operators can be used in exclusion constraints.",
            )
        if (
            operator.name != "="
            if index.is_ordered
            else not search_for(table, index, number, operator.name)
        ):
            family = _family(index, number, types[number].base.name)
            raise WrongObjectType(
                f'operator {_signature(operator)} is not a member of operator family "{family}"',
                detail="The exclusion operator must be related to the index operator class"
                " for the constraint.",
            )


def _signature(operator: Operator) -> str:
    return f"{operator.name}({operator.right.display_name},{operator.right.display_name})"


def _family(index: Index, number: int, type_name: str) -> str:
    if not index.is_ordered:
        return class_of(index, number).name
    return "integer_ops" if type_name in ("int2", "int4", "int8") else f"{type_name}_ops"
