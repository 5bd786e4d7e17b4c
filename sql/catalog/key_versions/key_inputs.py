"""What the value of a stored key or expression depends on, as far as its definition tells."""

from __future__ import annotations

import re
from typing import TYPE_CHECKING, Final, NamedTuple

from sql.ast.query import (
    ArrayConstructor,
    BinaryOp,
    Case,
    Coalesce,
    Collate,
    ColumnRef,
    FunctionCall,
    IntegerLiteral,
    Like,
    NullIf,
    NullLiteral,
    OperatorName,
    QuantifiedComparison,
    RowConstructor,
    StringLiteral,
    Subscript,
    TypeCast,
    TypeName,
)
from sql.ast.walk import walk
from sql.types.catalog import known_type
from sql.types.domains import DomainType, type_collation
from sql.types.methods import ExtensionType

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator
    from collections.abc import Set as AbstractSet

    from sql.ast.node import Node
    from sql.ast.query import Expression
    from sql.catalog.descriptor import Column, IndexKey, Table
    from sql.types.base import SqlType

ARRAY_PARSER: Final = "array_in"
"""Stands among the ``functions`` of a definition that may read an array from a text."""
ROW: Final = "ROW"
"""Stands there if it makes a row."""
UNCAST_LIST: Final = "IN"
"""Stands there if it may compare a ``real`` or a ``character`` with a list of another type."""
ANY_CASE: Final = "ANY CASE"
"""Stands there if a regular expression may ignore case by a flag or an embedded option."""
_IGNORING_CASE: Final = re.compile(r"(?:\*\*\*:)?\(\?[a-z]*i|[a-z]*i[a-z]*\Z")
_ARRAY_FUNCTIONS: Final = frozenset(
    (
        *("string_to_array", "regexp_split_to_array", "tsvector_to_array", "regexp_match"),
        *("array_append", "array_prepend", "array_cat", "array_remove", "array_replace"),
        *("array_positions", "array_fill", "array_reverse", "array_sort", "trim_array"),
        *("parse_ident", "xpath"),
    )
)
"""Built-in functions that return arrays. One that is missing only causes a needless rebuild."""


class KeyInputs(NamedTuple):
    """Names of what is used. An *operand* is a value that an expression computes with."""

    functions: AbstractSet[str] = frozenset()
    operators: AbstractSet[str] = frozenset()
    modules: AbstractSet[str] = frozenset()
    key_types: AbstractSet[str] = frozenset()
    operand_types: AbstractSet[str] = frozenset()
    orders: AbstractSet[str] = frozenset()
    collations: AbstractSet[str] = frozenset()
    runs_programs: bool = False


def inputs_of(table: Table, keys: tuple[IndexKey, ...], tree: Expression | None) -> KeyInputs:
    """Return the inputs of some keys and of one more expression, such as a predicate."""
    trees = [each for each in (tree, *(key.expression for key in keys)) if each is not None]
    nodes = [node for each in trees for node in walk(each)]
    operands = columns_read(table, trees)
    calls = [node for node in nodes if isinstance(node, FunctionCall)]
    operators = [node for node in nodes if isinstance(node, OperatorName)]
    casts = [n for n in nodes if isinstance(n, TypeCast) and columns_read(table, [n.operand])]
    stored = [table.columns[key.position] for key in keys if key.position >= 0]
    return KeyInputs(
        functions={call.name[-1] for call in calls if not _is_by_position(call)}
        | {ARRAY_PARSER for node in nodes if _may_parse_array(table, node)}
        | {ROW for node in nodes if type(node) is RowConstructor}
        | {ANY_CASE for node in nodes if _may_ignore_case(node)}
        | {UNCAST_LIST for node in nodes if _may_be_uncast_list(table, node)},
        operators={each.name for each in operators} | {n.kind for n in nodes if type(n) is Like},
        modules={key.chosen_class.module for key in keys if key.chosen_class},
        key_types={name for column in stored for name in type_names(column)},
        operand_types={name for column in operands for name in type_names(column)},
        orders={key.ordering for key in keys},
        collations={column.collation or type_collation(column.type) for column in operands}
        | {node.collation[-1] for node in nodes if isinstance(node, Collate)},
        runs_programs=any(call.routine_id for call in calls)
        or any(each.operator_id for each in operators)
        or any(key.chosen_class and key.chosen_class.class_id for key in keys)
        or any(_may_run_program(table, cast) for cast in casts),
    )


def _may_ignore_case(node: Node) -> bool:
    match node:
        case FunctionCall(name=(*_, name)) if "icregex" in name:
            return True
        case FunctionCall(name=(*_, name)) if "regex" in name or name == "substring":
            return not _is_by_position(node) and any(map(_may_be_case_option, node.args[1:]))
        case BinaryOp(operator=OperatorName(name="~" | "!~")):
            return _may_be_case_option(node.right)
        case QuantifiedComparison(operator=OperatorName(name="~" | "!~")):
            array = node.array
            return type(array) is not ArrayConstructor or any(
                map(_may_be_case_option, array.elements)
            )
        case _:
            return False


def _may_be_case_option(argument: Node) -> bool:
    while isinstance(argument, TypeCast):
        argument = argument.operand
    if isinstance(argument, StringLiteral):
        return _IGNORING_CASE.match(argument.value) is not None
    return not isinstance(argument, IntegerLiteral)


def may_parse_array(table: Table, tree: Expression) -> bool:
    """Tell whether an expression may read an array from a text."""
    return any(_may_parse_array(table, node) for node in walk(tree))


def columns_read(table: Table, trees: Iterable[Node]) -> list[Column]:
    """Return the columns that expressions name; all of them if one names the whole row."""
    named = {n.parts[-1] for tree in trees for n in walk(tree) if isinstance(n, ColumnRef)}
    is_whole = not named <= table.column_by_name.keys()
    return [each for each in table.visible_columns if is_whole or each.name in named]


def column_types(column: Column) -> Iterator[SqlType]:
    """Yield a column's type, and all that it is made of."""
    fields = [each for layout in column.layouts for each in layout.attributes if not each.dropped]
    part: SqlType | None
    for outer in (column.type, *(known_type(each.type_oid) for each in fields)):
        part = outer
        while part is not None:
            yield part
            inner = part.element or part.subtype or part.member
            part = part.parent if isinstance(part, DomainType) else inner


def type_names(column: Column) -> set[str]:
    """Return the names of ``column_types``, and the prefix that tells a renamed ``citext``."""
    types = list(column_types(column))
    prefixes = (each.methods.prefix for each in types if isinstance(each, ExtensionType))
    return {*(each.name for each in types), *filter(None, prefixes)}


def _may_be_uncast_list(table: Table, node: Node) -> bool:
    if type(node) is not QuantifiedComparison or type(node.array) is not ArrayConstructor:
        return False
    types = {name for each in columns_read(table, [node.left]) for name in type_names(each)}
    casts = {each.type_name.name for each in walk(node.left) if type(each) is TypeCast}
    own = (types | casts) & {"float4", "bpchar"}
    items = node.array.elements
    return bool(own) and not all(type(n) is TypeCast and n.type_name.name in own for n in items)


def _is_by_position(call: FunctionCall) -> bool:
    """Tell the ``substring`` that takes no pattern."""
    return call.name[-1] == "substring" and all(type(n) is IntegerLiteral for n in call.args[1:])


def _may_parse_array(table: Table, node: Node) -> bool:
    """Tell whether a node may give the array parser a text that is not known to be well formed."""
    match node:
        case TypeCast(operand=StringLiteral() | NullLiteral()):
            return False  # A definition stores such a constant as the array was printed.
        case TypeCast():
            return _names_array(node.type_name) and not _is_array(table, node.operand)
        case FunctionCall(json=clauses) if clauses and clauses.returning:
            return _names_array(clauses.returning) or bool(clauses.returning.type_id)
        case FunctionCall(args=(operand,)):  # ``_text(v)`` means ``v::text[]``.
            return node.name[-1].startswith("_") and not _is_array(table, operand)
        case _:
            return False


def _names_array(name: TypeName) -> bool:
    return bool(name.array_dimensions) or name.name.startswith("_")


def _is_array(table: Table, operand: Expression) -> bool:
    """Tell whether an operand is surely an array. Stored trees do not have types."""
    parts: list[Expression]
    match operand:
        case ArrayConstructor():
            return True
        case ColumnRef(parts=(*_, name)) if name != "value":  # In a domain's check it is no column.
            column = table.column_by_name.get(name)
            return column is not None and column.type.base.category == "A"
        case TypeCast():
            return _names_array(operand.type_name)
        case FunctionCall():
            return operand.name[-1] in _ARRAY_FUNCTIONS
        case Collate() | Subscript(is_slice=True):
            parts = [operand.operand]
        case BinaryOp(operator=OperatorName(name="||")) | NullIf():
            parts = [operand.left, operand.right]
        case Coalesce():
            parts = list(operand.args)
        case Case():
            parts = [each.result for each in operand.whens]
        case _:
            parts = []
    return any(_is_array(table, each) for each in parts)


def _may_run_program(table: Table, cast: TypeCast) -> bool:
    """Tell whether a cast is from or to a user's type. Older trees do not name its function."""
    sources = columns_read(table, [cast.operand])
    return bool(cast.type_name.type_id) or any(each.type.base.descriptor_id for each in sources)


def key_columns(table: Table, keys: tuple[IndexKey, ...]) -> list[Column]:
    """Return the columns that keys are made of."""
    plain = [table.columns[key.position] for key in keys if key.position >= 0]
    return plain + columns_read(table, filter(None, (key.expression for key in keys)))
