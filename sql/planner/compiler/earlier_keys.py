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
from sql.catalog.descriptors.collations import earlier_order, locale_of
from sql.catalog.key_versions.key_changes import KEY_CHANGES
from sql.catalog.key_versions.key_inputs import KeyInputs, inputs_of
from sql.functions.builtin import REGISTRY
from sql.functions.earlier_results import UnknownEarlierResult, earlier_function
from sql.functions.regex.changed_classes import has_changed_class
from sql.functions.registry import Function
from sql.functions.texts.by_locale import comparing_by, comparison_of
from sql.functions.texts.collated import under_c
from sql.indexes.classes import key_type
from sql.types.catalog import BPCHAR, NAME, TEXT
from sql.types.collated import collated_type, is_collated
from sql.types.io import FormatContext, text_output
from sql.types.locales.names import ASCII, SIMPLE

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from sql.catalog.catalog import Catalog
    from sql.catalog.descriptor import Index, Table
    from sql.functions.regex.classes import Classes
    from sql.types.base import Datum, Row, SqlType

_TOKEN: Final = re.compile(r"[\w-]+-x-icu|\w+|[!~@?*]+")
_ORDERING: Final = re.compile(
    r"(?i)<(?!>)|(?<![-<>=#])>|between|greatest|least|order|m(in|ax)\b|(_[lg][te]|cmp|larger|smaller)\b"
)
_ICU: Final = "und"
"""Stands for the letter case of any locale of ICU."""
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
            tests = [each.values for each in KEY_CHANGES if each.concerns(inputs)]
            checks.append(_doubting((sql_type,), tests))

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
        operands: list[Any] = []

        def noted(operand: Any) -> Any:
            if getattr(operand, "type", None) is not None:
                operands.append(operand)
            return operand

        transform_children(node, noted)
        varying = tuple(each for each in operands if type(each) is not Const)
        if not (varying and (tests := self._tests(node, operands))):
            return node
        # One operand may be the pattern for another, so the first is tested with all the rest.
        types = tuple(each.type for each in varying)
        doubt = Function(0, "doubt", types, types[0], _doubting(types, tests), strict=False)
        call = CallExpr(doubt, varying, types[0])
        return transform_children(node, lambda each: call if each is varying[0] else each)

    def _function(self, function: Function) -> Function | None:
        if (symbol := comparison_of(function)) and function.arg_types[0] in self._orders:
            return comparing_by(function, symbol, self._orders[function.arg_types[0]])
        return earlier_function(function)

    def _tests(self, node: Any, operands: list[Any]) -> list[Callable[[str], object]]:
        """Return what tells the operands for which a node itself may have computed otherwise."""
        function = called_function(node)
        words: set[str] = set()
        source = ""
        if type(node) is RowCompareExpr:
            words |= self._collations
        elif function is not None:
            words |= {function.short_name, *(each.base.name for each in function.arg_types)}
            if function.call is not None:
                source = self._source(function.short_name)
                words |= _words(source)
            if _ORDERING.search(source) or any(map(is_collated, function.arg_types)):
                words |= self._collations
        for path in (each for each in getattr(node, "args", ()) if each.type.name == "jsonpath"):
            text = _text(path.type, path.value) if type(path) is Const else "datetime like_regex"
            words |= {"datetime", "like_regex"}.intersection(_TOKEN.findall(text))
        inputs = KeyInputs(words, words, words, operand_types=words, collations=words)
        cases = self._cases(function, words)
        tests: list[Callable[[str], object]] = []
        for change in (each for each in KEY_CHANGES if each.concerns(inputs)):
            if change.is_of_classes:
                given = [_text(each.type, each.value) for each in operands if type(each) is Const]
                tests.append(_class_test(f"{source} {given}", words, cases))
            elif change.reason == "jsonpath" and "datetime" not in words:
                continue
            elif SIMPLE in cases or not change.is_of_simple_case:
                tests.append(change.values)
        return tests

    def _cases(self, function: Function | None, words: set[str]) -> set[str]:
        """Return each ``Locale.case`` under which a function may treat its operands."""
        if function is None or "collate" in words:
            return {SIMPLE, ASCII, _ICU}
        default = self._catalog.default_locale()
        if function.call is not None:
            return {default.case, locale_of(function.call.collation, default).case}
        plain = REGISTRY.by_oid.get(function.oid)
        if not isinstance(plain, Function) or function.implementation is plain.implementation:
            return {SIMPLE}
        return {ASCII if function.implementation is under_c(plain).implementation else _ICU}

    def _source(self, name: str) -> str:
        """Return the text of a user's routine, and of those that it may call."""
        found, left, texts = {name}, [name], []
        while left:
            for routine in self._catalog.routines_named(left.pop()):
                defaults = [each.default for each in routine.arguments if each.default]
                texts.append(f"{routine.source or repr(routine.standard_body)} {defaults}")
                new = _words(texts[-1]) - found
                found |= new
                left += new
        return " ".join(texts)


def _words(text: str) -> set[str]:
    return set(_TOKEN.findall(f"{text} {text.lower()}"))


def _class_test(patterns: str, words: set[str], cases: set[str]) -> Callable[[str], bool]:
    providers: set[Classes] = {"libc" if c.startswith(SIMPLE) else "icu" for c in cases - {ASCII}}
    # Under C, the operators have always known ASCII alone.
    if ASCII in cases and any(each.startswith(("regexp_", "substring")) for each in words):
        providers.add("ascii")
    if "initcap" in words:
        patterns += r"\w"
        providers.add("libc")
    return lambda text: has_changed_class(text, patterns + text, providers)


def _text(sql_type: SqlType, value: Datum) -> str:
    if value is None or (sql_type.element or sql_type).category in _WITHOUT_TEXTS:
        return ""
    return value if isinstance(value, str) else text_output(sql_type, FormatContext())(value)


def _doubting(
    types: Sequence[SqlType], tests: Sequence[Callable[[str], object]]
) -> Callable[..., Datum]:
    def passed(*values: Datum) -> Datum:
        text = " ".join(map(_text, types, values)) if tests else ""
        if any(test(text) for test in tests):
            raise UnknownEarlierResult
        return values[0]

    return passed
