"""Stored trees as text, in two steps.

The first text holds for everybody and stands in system tables: it has ``"type 16400"``,
``"routine 16401"``, ``OPERATOR("operator 16402".+)`` and ``'16403'::regclass``. The second has the
names that these go by for one session.

Source: PostgreSQL docs, "System Catalog Information Functions".
"""

from __future__ import annotations

import re
from typing import TYPE_CHECKING, Final, cast
from zlib import crc32

import msgspec

from sql.ast.bare_columns import with_bare_columns
from sql.ast.column_names import with_all_labels, with_column_names, with_key_expressions
from sql.ast.deparse import deparse_expression, deparse_query
from sql.ast.deparse_names import quote_identifier, quote_literal
from sql.ast.deparse_pretty import deparse_indented, deparse_query_pretty
from sql.ast.query import (
    Alias,
    Collate,
    ColumnRef,
    CommonTable,
    DmlStatement,
    Expression,
    FieldSelect,
    FunctionCall,
    Insert,
    JoinRef,
    OperatorName,
    Pinned,
    QualifiedName,
    Select,
    SetOperation,
    SqlValueFunction,
    TableRef,
    Values,
)
from sql.ast.unique_names import with_unique_names
from sql.ast.walk import AnyNode, transform, walk
from sql.catalog.descriptor import FIRST_USER_ID, Check, Table, View
from sql.catalog.descriptors.user_types import Domain, Multirange
from sql.catalog.lookup.collation_names import shown_collation
from sql.catalog.lookup.row_types import attributes_in
from sql.functions.containers.user_ranges import (
    constructor_schema,
    constructors_of,
    range_constructors,
)
from sql.functions.naming.listed import operator_by_oid
from sql.functions.naming.object_names import overload_name, qualified
from sql.functions.naming.reg import RegResolver
from sql.types.catalog import DATE, TIMESTAMP, TIMESTAMPTZ, type_by_name
from sql.types.io import text_input, text_output
from sql.versions import Change

if TYPE_CHECKING:
    from sql.ast.node import Node
    from sql.catalog.catalog import BindableRelation, Catalog
    from sql.catalog.descriptor import ForeignKey
    from sql.functions.context import ExecutionContext

_QUOTED: Final = r"""(?:'[^']*')+|(?:"[^"]*")+"""
_NAMED_BY_OID: Final = re.compile(
    r'"type (?P<type>\d{3,})"|"routine (?P<routine>\d{5,})"'
    r'|"collation (?P<collation>\d{3,})"'
    r'|"field (?P<place>\d+) of (?P<row>\d+)"'
    r'|OPERATOR\("operator (?P<operator>\d+)"\.[^)]+\)'
    r"|'(?P<oid>\d+)'"
    r"""(?=::"?(?P<reg>reg(class|type|proc(edure)?|oper(ator)?|config|dictionary))\b)"""
    rf"|(?P<pins>/\*pins \d+\*/)|{_QUOTED}"
)
_END_OF_OID: Final = re.compile(r"""\d["'*]""")
"""Most texts name nothing by its OID, and this tells so much sooner."""
_MOMENT_TYPES: Final = {each.display_name: each for each in (DATE, TIMESTAMP, TIMESTAMPTZ)}
_MOMENT: Final = re.compile(
    rf"'(\d{{4}}-\d\d-\d\d(?: [\d:.+]+)?)'(?=::({'|'.join(_MOMENT_TYPES)})\b)|{_QUOTED}"
)


def stored_text(*expressions: Expression) -> str:
    """Return expressions as a column of type pg_node_tree holds them."""
    return ", ".join(deparse_expression(_with_oids(e)) + _pins_mark(e) for e in expressions)


def _pins_mark(expression: Expression) -> str:
    """Return a comment that tells equal texts with different pins apart."""
    if type(expression) is not Pinned:
        return ""
    return f"/*pins {crc32(msgspec.msgpack.encode(expression.pins))}*/"


def printable_check(catalog: Catalog, owner: Table | Domain, check: Check) -> Check:
    """Return a check whose text means the same under a session's search path."""
    return msgspec.structs.replace(check, expression=catalog.printable(owner, check.expression))


def tree_text(expression: Expression, *, bare: bool = False, is_in_clause: bool = False) -> str:
    """Return an expression as definitions lay it out; ``bare``: with few parentheses."""
    return deparse_indented(_with_oids(expression), bare=bare, is_in_clause=is_in_clause)


def check_expression(owner: Table | Domain, check: Check) -> Expression:
    """Return the condition of a check; in a domain's, VALUE is a key word."""

    def change(node: Node) -> Node:
        return SqlValueFunction(Domain.VALUE) if isinstance(node, ColumnRef) else node

    tree = check.expression
    return cast("Expression", transform(tree, change)) if isinstance(owner, Domain) else tree


def check_text(owner: Table | Domain, check: Check, *, bare: bool = False) -> str:
    """Return what follows the word CHECK."""
    text = f"({tree_text(check_expression(owner, check), bare=bare)})"
    return text + " NO INHERIT" * check.no_inherit + validity_text(check)


def validity_text(constraint: Check | ForeignKey) -> str:
    """Return the last words of a constraint that rows may violate."""
    return " NOT VALID" * (not constraint.validated) if constraint.enforced else " NOT ENFORCED"


def statement_text(
    catalog: Catalog,
    stored: DmlStatement,
    names: tuple[str, ...] | None = None,
    *,
    bare: bool = False,
    is_in_body: bool = False,
) -> str:
    """Return a statement on several lines; ``names`` are those of a view's columns."""
    tree = _with_oids(with_relation_names(catalog, stored))
    if names is not None:
        assert isinstance(tree, Select | SetOperation | Values), tree
        tree = with_column_names(tree, names)
        if Change.BARE_VIEW_COLUMNS in catalog.postgres.changes:
            tree = with_bare_columns(tree, names)
    if is_in_body:
        return deparse_query(tree, pretty=True, shift=1)
    tree = with_all_labels(tree)
    return deparse_query_pretty(tree) if bare else deparse_query(tree, pretty=True)


def with_relation_names(catalog: Catalog, tree: AnyNode, within: Node | None = None) -> AnyNode:
    """Return a tree whose queries name their relations and keys as PostgreSQL shows them."""
    return with_key_expressions(with_unique_names(_with_short_names(catalog, tree), within))


def _with_oids(tree: AnyNode) -> AnyNode:
    def change(node: Node) -> Node:
        if isinstance(node, Pinned):
            return node.operand
        if isinstance(node, FunctionCall) and node.routine_id:
            return msgspec.structs.replace(node, name=(f"routine {node.routine_id}",), syntax="")
        if isinstance(node, Collate) and node.collation_id:
            return Collate(node.operand, (f"collation {node.collation_id}",))
        if isinstance(node, FieldSelect) and node.type_id >= FIRST_USER_ID:
            return FieldSelect(node.operand, f"field {node.place} of {node.type_id}")
        if isinstance(node, OperatorName) and node.operator_id:
            return OperatorName(node.name, f"operator {node.operator_id}")
        return node

    return cast("AnyNode", transform(tree, change))


def shown(context: ExecutionContext, text: str) -> str:
    """Return a text with names for its OIDs, and with dates in the session's style and zone."""

    def restyled(match: re.Match[str]) -> str:
        sql_type = _MOMENT_TYPES.get(match[2])
        if sql_type is None:
            return match[0]
        moment = text_input(sql_type, context.format)(match[1], -1)
        return quote_literal(text_output(sql_type, context.format)(moment))

    has_moments = "'::date" in text or "'::timestamp" in text
    return with_names(context.catalog, _MOMENT.sub(restyled, text) if has_moments else text)


def with_names(catalog: Catalog, text: str) -> str:
    """Return a text with names for its OIDs."""
    if not _END_OF_OID.search(text):
        return text
    return _NAMED_BY_OID.sub(lambda m: "" if m["pins"] else _name(catalog, m) or m[0], text)


def _name(catalog: Catalog, match: re.Match[str]) -> str | None:
    snapshot = catalog.snapshot
    if match["routine"] and (routine := snapshot.routine(int(match["routine"]))):
        return overload_name(catalog, routine)
    if match["routine"] and isinstance(made := snapshot.get(int(match["routine"])), Multirange):
        home_id = constructor_schema(snapshot, made)
        if home_id != made.schema_id:
            meant = range_constructors(catalog, made.name)
            is_bare = home_id in catalog.explicit_path and meant == constructors_of(made)
            return (
                quote_identifier(made.name) if is_bare else qualified(catalog, home_id, made.name)
            )
    if oid := match["type"] or match["routine"]:  # A range's constructor is stored as its type.
        return RegResolver(catalog).type_name(int(oid))
    if match["collation"]:
        return shown_collation(catalog, int(match["collation"]))
    if match["row"]:
        owner = catalog.relation_by_id(int(match["row"])) or snapshot.get(int(match["row"]))
        found = (attributes_in(owner) or ())[int(match["place"]) :]
        return quote_identifier(found[0].name) if found else None
    if match["operator"] and (operator := operator_by_oid(snapshot, int(match["operator"]))):
        name = overload_name(catalog, operator)
        return name if name == operator.name else f"OPERATOR({name})"
    if match["oid"] and (sql_type := type_by_name(match["reg"])):
        constant = RegResolver(catalog).output(sql_type, int(match["oid"]))
        return constant and quote_literal(constant)
    return None


def _alias_beside_new_columns(
    node: TableRef, relation: BindableRelation, merged: set[str]
) -> Alias | None:
    """Return a relation's alias, with other names for newer columns that a join would merge."""
    if not node.width or not isinstance(relation, Table | View):
        return node.alias
    if isinstance(relation, Table):
        places = [(column.position, column.name) for column in relation.visible_columns]
    else:
        places = [(place, column.name) for place, column in enumerate(relation.columns)]
    newer = [name for place, name in places if place >= node.width]
    if merged.isdisjoint(newer):
        return node.alias
    alias = node.alias or Alias(relation.name)
    known = tuple(name for place, name in places if place < node.width)
    names = alias.columns + known[len(alias.columns) :]
    names += tuple(f"{name}_1" if name in merged else name for name in newer)
    return msgspec.structs.replace(alias, columns=names)


def _with_short_names(catalog: Catalog, query: AnyNode) -> AnyNode:
    """Return a stored query without the schemas that the search path makes needless."""
    shadowing = {node.name for node in walk(query) if isinstance(node, CommonTable)}
    merged = {name for node in walk(query) if isinstance(node, JoinRef) for name in node.using}

    def change(node: Node) -> Node:
        if not isinstance(node, TableRef | Insert) or not node.relation_id:
            return node
        relation = catalog.relation_by_id(node.relation_id)
        assert relation is not None, node
        name = QualifiedName(relation.name)
        if name.name in shadowing or catalog.find_relation(name) is not relation:
            name = QualifiedName(name.name, catalog.schema_name(relation.schema_id))
        if isinstance(node, Insert):
            return msgspec.structs.replace(node, table=name)
        alias = _alias_beside_new_columns(node, relation, merged)
        return msgspec.structs.replace(node, name=name, alias=alias)

    return cast("AnyNode", transform(query, change))
