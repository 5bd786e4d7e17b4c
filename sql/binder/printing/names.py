"""Schemas and casts that make the reader find a tree's operators, functions, casts and types."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from msgspec.structs import replace

from sql.ast import query as q
from sql.ast.keywords import KEYWORDS, UNRESERVED
from sql.binder.calling.routines import choose_routine
from sql.binder.literals.literal import with_built_in_oid
from sql.binder.overloads.candidates import Candidate
from sql.binder.printing.comparisons import common_schema, field_uses
from sql.binder.printing.reader import as_type, exact, wanted_type
from sql.catalog.base import FIRST_USER_ID
from sql.catalog.descriptor import PG_CATALOG_ID
from sql.catalog.descriptors.routines import Routine
from sql.catalog.lookup.collation_names import collation_in
from sql.functions.naming.object_names import is_overload_visible
from sql.types.catalog import TEXT, VARCHAR

if TYPE_CHECKING:
    from sql.ast.node import Node
    from sql.binder.printing.reader import DefinitionReader
    from sql.binder.trace import Conversion, OperatorUse
    from sql.catalog.catalog import Catalog
    from sql.types.base import SqlType


def with_exact_name(reader: DefinitionReader, node: Node) -> Node:
    """Return an operator or a call in a form that means the same to the reader."""
    if isinstance(node, q.FunctionCall) and node.span in reader.trace.calls:
        return _call(reader, node)
    if not isinstance(node, q.UnaryOp | q.BinaryOp | q.QuantifiedComparison | q.QuantifiedSubquery):
        return node
    if not (uses := reader.trace.operators.get(node.span)):
        return node
    if isinstance(node, q.BinaryOp | q.QuantifiedSubquery) and (
        fields := field_uses(reader, node, uses)
    ):
        name = q.OperatorName(node.operator.name, common_schema(reader, fields) or "")
        return replace(node, operator=name)
    made: Node = _operator(reader, node, uses[0])
    return made


def _operator(reader: DefinitionReader, node: Any, use: OperatorUse) -> Any:
    if reader.finds(use):
        return node
    wanted = exact(use)
    name = q.OperatorName(
        use.name.name, "" if reader.finds(wanted) else reader.schema_of(use.operator)
    )
    if isinstance(node, q.UnaryOp):
        return q.UnaryOp(name, as_type(node.operand, use.right, wanted.right))
    node = replace(node, operator=name, left=as_type(node.left, use.left, wanted.left))
    if isinstance(node, q.BinaryOp):
        return replace(node, right=as_type(node.right, use.right, wanted.right))
    return replace(node, array=as_type(node.array, use.right.array, wanted.right.array))


def _identity(found: object) -> object:
    """Return what tells the results of two look-ups apart. A built-in may differ by version."""
    if not isinstance(found, Candidate):
        return found
    return found.routine.id if isinstance(found.routine, Routine) else found.types


def _call(reader: DefinitionReader, node: q.FunctionCall) -> q.Expression:
    actual, chosen = reader.trace.calls[node.span]
    routine = chosen.routine if isinstance(chosen, Candidate) else None
    shown, full = node.name, ("pg_catalog", node.name[-1])
    if isinstance(routine, Routine):
        full = reader.catalog.schema_name(routine.schema_id), routine.name
        shown = full[1:] if is_overload_visible(reader.catalog, routine) else full
        node = replace(node, routine_id=routine.id)
    elif node.routine_id:  # The constructor of a range, which is named as its type is.
        return node

    def finds(name: tuple[str, ...], types: tuple[SqlType, ...]) -> bool:
        found = choose_routine(reader.state, replace(node, name=name, routine_id=0), types)
        return _identity(found) == _identity(chosen)

    if finds(shown, actual):
        return node
    if not isinstance(chosen, Candidate):
        return as_type(node.args[0], None, chosen)
    wanted = tuple(map(wanted_type, actual, chosen.types))
    if not finds(shown, wanted):
        node = replace(node, name=full, routine_id=0, syntax="")
    return replace(node, args=tuple(map(as_type, node.args, actual, wanted)))


def with_own_cast(reader: DefinitionReader, node: q.Expression, used: Conversion) -> q.Expression:
    """Return an expression that does its conversion itself, if that cast has been replaced."""
    pathway = reader.state.resolver.pathway
    method, cast = pathway(used.source, used.target, used.context)
    function, present = (each.function if each else None for each in (used.cast, cast))
    if (method, present and present.oid) == (used.method, function and function.oid):
        return node
    if function is not None:
        further = q.IntegerLiteral(-1), q.BooleanLiteral(used.context == "explicit")
        first = as_type(node, used.source, wanted_type(used.source, function.arg_types[0]))
        args = (first, *further)[: len(function.arg_types)]
        routine_id = function.oid if function.oid >= FIRST_USER_ID else 0
        return q.FunctionCall((function.name,), args, routine_id=routine_id)
    for string in (TEXT, VARCHAR) if used.method in ("text", "relabel") else ():
        steps = pathway(used.source, string, "explicit"), pathway(string, used.target, "explicit")
        if string not in (used.source, used.target) and all(s != "function" for s, _ in steps):
            return as_type(as_type(node, None, string), None, used.target)
    return node


def unhidden(catalog: Catalog, node: Node) -> Node:
    """Give a built-in object its schema, if an earlier one on the path has its name."""
    if type(node) is q.TypeCast:
        return with_built_in_oid(catalog, node)
    path = catalog.search_path_ids()
    for at in path[: path.index(PG_CATALOG_ID)]:
        match node:
            case q.Collate(_, (name,), collation_id=0) if collation_in(catalog, at, name):
                return replace(node, collation=("pg_catalog", name))
            case q.TypeName(name, "", type_id=0) if name not in KEYWORDS or name in UNRESERVED:
                if catalog.snapshot.user_type(at, name) or catalog.relation_in(at, name):
                    return replace(node, schema="pg_catalog")
    return node
