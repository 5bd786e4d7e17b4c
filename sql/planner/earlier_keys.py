"""Rewrites the expressions of an outdated index to compute what older nodes do (ADR 0134).

Where the earlier form of a call is known, it takes the call's place. Any other call that a change
of keys concerns raises ``UnknownEarlierResult`` for the operands that the change names.
"""

from __future__ import annotations

import re
from dataclasses import replace
from typing import TYPE_CHECKING, Any, Final

from sql.binder.bound import CallExpr, Const, MinMaxExpr, RowCompareExpr
from sql.binder.tree import called_function, transform, transform_children
from sql.catalog.collations import earlier_order, locale_of
from sql.catalog.key_changes import KEY_CHANGES
from sql.catalog.key_inputs import KeyInputs, inputs_of
from sql.functions.by_locale import comparing_by, comparison_of
from sql.functions.earlier_results import UnknownEarlierResult, earlier_function
from sql.functions.registry import Function
from sql.indexes.classes import key_type
from sql.types.catalog import BPCHAR, NAME, TEXT
from sql.types.collated import collated_type, is_collated
from sql.types.io import FormatContext, text_output

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from sql.catalog.catalog import Catalog
    from sql.catalog.descriptor import Index, Table
    from sql.catalog.key_changes import KeyChange
    from sql.types.base import Datum, Row, SqlType

_TOKEN: Final = re.compile(r"[\w-]+-x-icu|\w+|[!~@?*]+")
_WITHOUT_TEXTS: Final = "BDEN"
"""The categories of types whose values no change concerns."""


class EarlierKeys:
    """The rewriter for one index."""

    def __init__(self, catalog: Catalog, table: Table, index: Index) -> None:
        self._catalog = catalog
        self._table = table
        self._index = index
        self._collations = inputs_of(table, index.keys, index.predicate).collations
        self._orders = {
            collated_type(plain, locale_of(name)): collated_type(
                plain, locale_of(name)._replace(order=earlier_order(name))
            )
            for name in filter(earlier_order, self._collations)
            for plain in (TEXT, BPCHAR, NAME)
        }

    def expression(self, tree: Any) -> Any:
        """Return a key or a predicate in its earlier form."""
        return transform(tree, self._rewrite)

    def checking_keys(self, make: Callable[[Row], Row | None]) -> Callable[[Row], Row | None]:
        """Have a maker also doubt the values that a type or an operator class stores otherwise."""
        checks = []
        for key in self._index.keys:
            own, sql_type = inputs_of(self._table, (key,), None), key_type(self._table, key)
            types = own.key_types | {sql_type.base.name}
            inputs = KeyInputs(modules=own.modules, key_types=types, orders=own.orders)
            checks.append(_doubting(sql_type, [c for c in KEY_CHANGES if c.concerns(inputs)]))

        def checked(row: Row) -> Row | None:
            values = make(row)
            for check, value in zip(checks, values or (), strict=False):
                check(value)
            return values

        return checked

    def _rewrite(self, node: Any) -> Any:
        node = transform_children(node, self._rewrite)
        if type(node) is MinMaxExpr and node.type in self._orders:
            return replace(node, type=self._orders[node.type])
        if type(node) is CallExpr and (earlier := self._function(node.function)):
            return CallExpr(earlier, node.args, node.type)
        if not (changes := self._changes(node)):
            return node

        def doubted(operand: Any) -> Any:
            if (of := getattr(operand, "type", None)) is None or type(operand) is Const:
                return operand
            return CallExpr(Function(0, "doubt", (of,), of, _doubting(of, changes)), (operand,), of)

        return transform_children(node, doubted)

    def _function(self, function: Function) -> Function | None:
        if (symbol := comparison_of(function)) and function.arg_types[0] in self._orders:
            return comparing_by(function, symbol, self._orders[function.arg_types[0]])
        return earlier_function(function)

    def _changes(self, node: Any) -> list[KeyChange]:
        """Return the changes that concern what a node itself computes."""
        function = called_function(node)
        words: set[str] = set()
        if type(node) is RowCompareExpr:
            words |= self._collations
        elif function is not None:
            words |= {function.short_name, *(each.base.name for each in function.arg_types)}
            if function.call is not None:
                words |= self._program_words(function.short_name)
            if function.call is not None or any(map(is_collated, function.arg_types)):
                words |= self._collations
        for path in (each for each in getattr(node, "args", ()) if each.type.name == "jsonpath"):
            text = _text(path.type, path.value) if type(path) is Const else "datetime like_regex"
            words |= {"datetime", "like_regex"}.intersection(_TOKEN.findall(text))
        inputs = KeyInputs(words, words, words, operand_types=words, collations=words)
        changes = (each for each in KEY_CHANGES if each.concerns(inputs))
        return [each for each in changes if each.reason != "jsonpath" or "datetime" in words]

    def _program_words(self, name: str) -> set[str]:
        """Return the names and operators in a user's routine, and in those that it may call."""
        found, left = {name}, [name]
        while left:
            for routine in self._catalog.routines_named(left.pop()):
                text = routine.source or repr(routine.standard_body)
                new = set(_TOKEN.findall(f"{text} {text.lower()}")) - found
                found |= new
                left += new
        return found


def _text(sql_type: SqlType, value: Datum) -> str:
    if value is None or (sql_type.element or sql_type).category in _WITHOUT_TEXTS:
        return ""
    return value if isinstance(value, str) else text_output(sql_type, FormatContext())(value)


def _doubting(sql_type: SqlType, changes: Sequence[KeyChange]) -> Callable[[Datum], Datum]:
    def passed(value: Datum) -> Datum:
        if any(change.values(_text(sql_type, value)) for change in changes):
            raise UnknownEarlierResult
        return value

    return passed
