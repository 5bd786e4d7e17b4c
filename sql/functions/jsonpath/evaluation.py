"""Evaluates a path on a document.

Items are JSON trees (``sql.types.json.text``) and ``JsonDatetime``. They come one after the other:
a caller that needs only the first never meets the errors behind it, as in PostgreSQL's lax mode. A
predicate is true, false or None for unknown, and turns the errors of its operands into unknown.

Lax mode takes arrays apart where a step needs something else, and finds nothing where strict mode
reports that the document has another structure.

Source: PostgreSQL docs, "The SQL/JSON Path Language", "Strict and Lax Modes".
"""

import operator
from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass, replace
from decimal import Decimal
from functools import partial
from typing import Any, Final

from sql.errors import (
    DatetimeFieldOverflow,
    DivisionByZero,
    InvalidArgumentForJsonDatetime,
    InvalidDatetimeFormat,
    InvalidJsonSubscript,
    InvalidTimeZoneDisplacement,
    JsonArrayNotFound,
    JsonMemberNotFound,
    JsonNumberNotFound,
    JsonObjectNotFound,
    NonNumericJsonItem,
    NumericValueOutOfRange,
    SingletonJsonItemRequired,
    SqlError,
    UndefinedObject,
)
from sql.functions.json.layout import container_offsets
from sql.functions.jsonpath.conversions import CONVERSIONS, InvalidDecimalArgument
from sql.functions.jsonpath.datetimes import (
    Convert,
    JsonDatetime,
    apply_datetime_method,
    compare_datetimes,
)
from sql.functions.regex.guard import Regex
from sql.functions.regex.translate import RegexFlags, compile_regex
from sql.types.json.text import JsonTree
from sql.types.jsonpath.node import (
    AnyElement,
    AnyLevel,
    AnyMember,
    Arithmetic,
    Both,
    Chain,
    Comparison,
    Current,
    Datetime,
    Either,
    ExistsPredicate,
    Expression,
    Filter,
    IsUnknown,
    JsonPath,
    Last,
    LikeRegex,
    Literal,
    MemberAccessor,
    Method,
    Negation,
    PathVariable,
    Predicate,
    Root,
    Sign,
    StartsWith,
    Step,
    Subscripts,
)
from sql.types.numbers import numeric
from sql.types.numbers.long_integers import integer_of

Item = Any
"""A JSON tree or a ``JsonDatetime``."""
SILENCED: Final = (
    InvalidDecimalArgument,
    DatetimeFieldOverflow,
    DivisionByZero,
    InvalidArgumentForJsonDatetime,
    InvalidDatetimeFormat,
    InvalidJsonSubscript,
    InvalidTimeZoneDisplacement,
    JsonArrayNotFound,
    JsonMemberNotFound,
    JsonNumberNotFound,
    JsonObjectNotFound,
    NonNumericJsonItem,
    NumericValueOutOfRange,
    SingletonJsonItemRequired,
)
"""What ``silent`` suppresses and predicates take for unknown."""
_ARITHMETIC: Final[dict[str, Callable[[Decimal, Decimal], Decimal]]] = {
    "+": numeric.add,
    "-": numeric.subtract,
    "*": numeric.multiply,
    "/": numeric.divide,
    "%": numeric.modulo,
}
_COMPARISONS: Final[dict[str, Callable[[Any, Any], bool]]] = {
    "==": operator.eq,
    "!=": operator.ne,
    "<": operator.lt,
    "<=": operator.le,
    ">": operator.gt,
    ">=": operator.ge,
}
_SUBSCRIPT_LIMIT: Final = 1 << 31
_GENERATED_ID: Final = 10_000_000_000
"""Ids of objects: so much for each document that they may be in, plus the place there."""
_NUMBERS: Final = frozenset((int, Decimal))
_END: Final = object()


@dataclass(frozen=True, slots=True)
class _Scope:
    """What ``@`` and ``last`` mean, and whether structural errors are passed over."""

    tolerant: bool
    current: Item = None
    size: int = 0


class Evaluation:
    """One path on one document. ``variables`` is the tree of ``vars``, None without.

    ``convert`` casts in the session's time zone; without it whatever needs one raises 0A000.
    Errors: the 2203x of the SQL standard, and those of numbers and dates.
    """

    def __init__(
        self,
        path: JsonPath,
        document: JsonTree,
        variables: JsonTree = None,
        convert: Convert | None = None,
    ) -> None:
        self._path = path
        self._document = document
        self._variables = variables
        self._convert = convert
        self._lax = not path.strict
        self._generated = 1 if variables is None else 2
        self._ids: dict[int, int] | None = None

    def items(self) -> Iterator[Item]:
        """Return what the path finds, in order."""
        return iter(self._items(self._path.root, _Scope(self._lax)))

    def exists(self) -> bool:
        """Tell whether it finds anything. In strict mode everything is looked at, for errors."""
        return self._finds(self._path.root, _Scope(self._lax))

    def _finds(self, node: Expression | Predicate, scope: _Scope) -> bool:
        if not self._lax:
            return bool(list(self._items(node, scope)))
        if isinstance(node, Sign):
            return any(map(_is_number, self._unwrapped(node.operand, scope)))
        return next(iter(self._items(node, scope)), _END) is not _END

    def _items(self, node: Expression | Predicate, scope: _Scope) -> Iterable[Item]:
        match node:
            case Chain(start, steps):
                return self._chain(start, steps, scope)
            case Current():
                return (scope.current,)
            case Root():
                return (self._document,)
            case Literal(value):
                return (value,)
            case PathVariable(name):
                return (self._variable(name),)
            case Last():
                return (scope.size - 1,)
            case Arithmetic():
                return (self._arithmetic(node, scope),)
            case Sign():
                return self._signed(node, scope)
            case _:
                return (self._holds(node, scope),)

    def _chain(
        self, start: Expression | Predicate, steps: tuple[Step, ...], scope: _Scope
    ) -> Iterable[Item]:
        """Follow members of objects as far as they lead; the rest takes more care."""
        if isinstance(start, Current | Root):
            item = scope.current if isinstance(start, Current) else self._document
            for position, step in enumerate(steps):
                if (
                    type(step) is not MemberAccessor
                    or type(item) is not dict
                    or step.key not in item
                ):
                    return self._walk((item,), steps[position:], scope)
                item = item[step.key]
            return (item,)
        return self._walk(self._items(start, scope), steps, scope)

    def _walk(
        self, items: Iterable[Item], steps: tuple[Step, ...], scope: _Scope
    ) -> Iterator[Item]:
        """Follow the steps, depth first, with one open stream of items for each."""
        streams = [iter(items)]
        # Levels differ in structure, so what follows ``.**`` passes over those that do not fit.
        tolerant_from = len(steps)
        if not scope.tolerant:
            levels = (n for n, step in enumerate(steps, 1) if type(step) is AnyLevel)
            tolerant_from = next(levels, tolerant_from)
        while streams:
            item = next(streams[-1], _END)
            depth = len(streams)
            if item is _END:
                streams.pop()
            elif depth > len(steps):
                yield item
            else:
                is_loose = depth > tolerant_from
                inside = (
                    _Scope(tolerant=True, current=scope.current, size=scope.size)
                    if is_loose
                    else scope
                )
                streams.append(iter(self._apply(steps[depth - 1], item, inside)))

    def _apply(self, step: Step, item: Item, scope: _Scope) -> Iterable[Item]:
        if self._lax and isinstance(item, list) and _unwraps(step):
            return (found for part in item for found in self._apply_once(step, part, scope))
        return self._apply_once(step, item, scope)

    def _apply_once(self, step: Step, item: Item, scope: _Scope) -> Iterable[Item]:
        match step:
            case MemberAccessor(key):
                return self._member(key, item, scope)
            case Filter(condition):
                inside = _Scope(scope.tolerant, item, scope.size)
                return (item,) if self._holds(condition, inside) else ()
            case AnyElement():
                if isinstance(item, list):
                    return item
                if self._lax:
                    return (item,)
                what = "jsonpath wildcard array accessor can only be applied to an array"
                return _missing(JsonArrayNotFound(what), scope)
            case Subscripts():
                return self._subscripted(step, item, scope)
            case AnyMember():
                if isinstance(item, dict):
                    return item.values()
                what = "jsonpath wildcard member accessor can only be applied to an object"
                return _missing(JsonObjectNotFound(what), scope)
            case AnyLevel(first, last):
                return _levels(item, first, last)
            case Method(name, arguments) if name in CONVERSIONS:
                return (CONVERSIONS[name](item, *arguments),)
            case Method(name):
                return self._method(name, item, scope)
            case Datetime():
                return (apply_datetime_method(step, item, self._convert),)

    def _member(self, key: str, item: Item, scope: _Scope) -> Iterable[Item]:
        if not isinstance(item, dict):
            what = "jsonpath member accessor can only be applied to an object"
            return _missing(JsonMemberNotFound(what), scope)
        if key in item:
            return (item[key],)
        return _missing(JsonMemberNotFound(f'JSON object does not contain key "{key}"'), scope)

    def _subscripted(self, step: Subscripts, item: Item, scope: _Scope) -> Iterable[Item]:
        if not isinstance(item, list):
            if not self._lax:
                what = "jsonpath array accessor can only be applied to an array"
                yield from _missing(JsonArrayNotFound(what), scope)
                return
            item = [item]
        inside = replace(scope, size=len(item))
        for first, last in step.ranges:
            start = self._subscript(first, inside)
            end = start if last is None else self._subscript(last, inside)
            if not scope.tolerant and not 0 <= start <= end < len(item):
                raise InvalidJsonSubscript("jsonpath array subscript is out of bounds")
            yield from item[max(start, 0) : max(end + 1, 0)]

    def _subscript(self, node: Expression, scope: _Scope) -> int:
        found = list(self._items(node, scope))
        if len(found) != 1 or not _is_number(found[0]):
            raise InvalidJsonSubscript("jsonpath array subscript is not a single numeric value")
        index = integer_of(Decimal(found[0]))
        if not -_SUBSCRIPT_LIMIT <= index < _SUBSCRIPT_LIMIT:
            raise InvalidJsonSubscript("jsonpath array subscript is out of integer range")
        return index

    def _variable(self, name: str) -> Item:
        if self._variables is None or name not in self._variables:
            raise UndefinedObject(f'could not find jsonpath variable "{name}"')
        if isinstance(value := self._variables[name], SqlError):
            raise value  # SQL/JSON was passed something that cannot be an item.
        return value

    def _unwrapped(self, node: Expression, scope: _Scope) -> list[Item]:
        """Return an operand's items; lax mode gives the elements of arrays instead."""
        found = list(self._items(node, scope))
        if not self._lax or not any(isinstance(item, list) for item in found):
            return found
        return [part for item in found for part in (item if isinstance(item, list) else (item,))]

    def _arithmetic(self, node: Arithmetic, scope: _Scope) -> Decimal:
        operands: list[Decimal] = []
        sides = (self._unwrapped(node.left, scope), self._unwrapped(node.right, scope))
        for side, found in zip(("left", "right"), sides, strict=True):
            if len(found) != 1 or not _is_number(found[0]):
                raise SingletonJsonItemRequired(
                    f"{side} operand of jsonpath operator {node.operator} "
                    "is not a single numeric value"
                )
            operands.append(Decimal(found[0]))
        return _ARITHMETIC[node.operator](*operands)

    def _signed(self, node: Sign, scope: _Scope) -> Iterator[Item]:
        for item in self._unwrapped(node.operand, scope):
            if not _is_number(item):
                raise JsonNumberNotFound(
                    f"operand of unary jsonpath operator {node.operator} is not a numeric value"
                )
            yield _negated(item) if node.operator == "-" and item else item

    def _holds(self, node: Predicate | Expression, scope: _Scope) -> bool | None:
        match node:
            case Comparison(symbol, left, right):
                test = partial(self._compare, symbol)
                return self._any_pair(left, right, test, scope)
            case Both(left, right):
                return self._both(left, right, scope)
            case Either(left, right):
                return self._either(left, right, scope)
            case Negation(condition):
                result = self._holds(condition, scope)
                return None if result is None else not result
            case IsUnknown(condition):
                return self._holds(condition, scope) is None
            case ExistsPredicate(operand):
                try:
                    return self._finds(operand, scope)
                except SILENCED:
                    return None
            case StartsWith(operand, prefix):
                return self._any_pair(operand, prefix, _starts_with, scope, unwrap_right=False)
            case LikeRegex(operand, pattern, flags):
                search = compile_pattern(pattern, flags).search
                return self._any_pair(
                    operand,
                    Literal(None),
                    lambda item, _: search(item) is not None if isinstance(item, str) else None,
                    scope,
                )
            case _:
                raise AssertionError(f"not a predicate: {node!r}")

    def _both(self, left: Predicate, right: Predicate, scope: _Scope) -> bool | None:
        first = self._holds(left, scope)
        if first is False:
            return False
        second = self._holds(right, scope)
        return first if second else second

    def _either(self, left: Predicate, right: Predicate, scope: _Scope) -> bool | None:
        first = self._holds(left, scope)
        if first:
            return True
        second = self._holds(right, scope)
        return first if second is False else second

    def _any_pair(
        self,
        left: Expression,
        right: Expression,
        test: Callable[[Item, Item], bool | None],
        scope: _Scope,
        *,
        unwrap_right: bool = True,
    ) -> bool | None:
        """Tell whether the test holds for any pair; in strict mode no pair may be unknown."""
        try:
            lefts = self._unwrapped(left, scope)
            rights = (
                self._unwrapped(right, scope) if unwrap_right else list(self._items(right, scope))
            )
        except SILENCED:
            return None
        result: bool | None = False
        for a in lefts:
            for b in rights:
                holds = test(a, b)
                if holds and self._lax:
                    return True
                if holds is None:
                    if not self._lax:
                        return None
                    result = None
                elif holds:
                    result = True
        return result

    def _compare(self, symbol: str, a: Item, b: Item) -> bool | None:
        compare = _COMPARISONS[symbol]
        if (type(a) is str and type(b) is str) or (_is_number(a) and _is_number(b)):
            return compare(a, b)
        if a is None or b is None:
            # null equals only itself and has no order; that it differs from others is known.
            return compare(0, 0) if a is b else symbol == "!="
        if type(a) is bool and type(b) is bool:
            return compare(a, b)
        if isinstance(a, JsonDatetime) and isinstance(b, JsonDatetime):
            order = compare_datetimes(a, b, self._convert)
            return None if order is None else compare(order, 0)
        return None

    def _method(self, name: str, item: Item, scope: _Scope) -> Iterable[Item]:
        match name:
            case "type":
                return (_type_name(item),)
            case "size":
                if isinstance(item, list) or self._lax:
                    return (len(item) if isinstance(item, list) else 1,)
                what = "jsonpath item method .size() can only be applied to an array"
                return _missing(JsonArrayNotFound(what), scope)
            case "keyvalue":
                return self._key_values(item)
            case _:
                if not _is_number(item):
                    raise NonNumericJsonItem(
                        f"jsonpath item method .{name}() can only be applied to a numeric value"
                    )
                return (_ROUNDINGS[name](Decimal(item)),)

    def _key_values(self, item: Item) -> Iterable[Item]:
        if not isinstance(item, dict):
            raise JsonObjectNotFound(
                "jsonpath item method .keyvalue() can only be applied to an object"
            )
        number = self._object_id(item)
        return ({"id": number, "key": key, "value": value} for key, value in item.items())

    def _object_id(self, item: dict[str, JsonTree]) -> int:
        """Return what tells objects apart: their place in PostgreSQL's form of the document."""
        if self._ids is None:
            self._ids = dict(container_offsets(self._document))
            if self._variables is not None:
                for key, offset in container_offsets(self._variables):
                    self._ids[key] = _GENERATED_ID + offset
        found = self._ids.get(id(item))
        if found is None:
            found = self._generated * _GENERATED_ID
            self._generated += 1
        return found


def compile_pattern(pattern: str, letters: str) -> Regex:
    """Compile a regular expression with the flags of ``like_regex``; 2201B."""
    if "q" in letters:
        return compile_regex(pattern, RegexFlags(kind="q", ignore_case="i" in letters))
    flags = RegexFlags(
        ignore_case="i" in letters,
        dot_excludes_newline="s" not in letters,
        anchors_at_lines="m" in letters,
    )
    return compile_regex(pattern, flags)


def _missing(error: SqlError, scope: _Scope) -> tuple[Item, ...]:
    """Find nothing, or raise what is wrong with the structure."""
    if scope.tolerant:
        return ()
    raise error


def _unwraps(step: Step) -> bool:
    """Tell whether lax mode applies a step to an array's elements instead."""
    match step:
        case MemberAccessor() | AnyMember() | Filter() | Datetime():
            return True
        case Method(name):
            return name not in ("type", "size")
        case _:
            return False


def _levels(item: Item, first: int | None, last: int | None) -> Iterator[Item]:
    """Return the item and what it contains, parents first, from level ``first`` to ``last``.

    None is the deepest level: as the first one it means leaves only, and none to end before it.
    """
    if first == 0:
        yield item
    streams = [iter(_children(item))] if last != 0 else []
    while streams:
        child = next(streams[-1], _END)
        level = len(streams)
        if child is _END:
            streams.pop()
            continue
        is_container = isinstance(child, list | dict)
        if (last is None and not is_container) if first is None else level >= first:
            yield child
        if is_container and (last is None or level < last):
            streams.append(iter(_children(child)))


def _children(item: Item) -> Iterable[Item]:
    if isinstance(item, dict):
        return item.values()
    return item if isinstance(item, list) else ()


def _is_number(item: Item) -> bool:
    return type(item) in _NUMBERS


def _negated(number: int | Decimal) -> int | Decimal:
    # Python's own minus rounds a Decimal.
    return number.copy_negate() if isinstance(number, Decimal) else -number


def _starts_with(item: Item, prefix: Item) -> bool | None:
    if isinstance(item, str) and isinstance(prefix, str):
        return item.startswith(prefix)
    return None


def _type_name(item: Item) -> str:
    match item:
        case None:
            return "null"
        case bool():
            return "boolean"
        case int() | Decimal():
            return "number"
        case str():
            return "string"
        case dict():
            return "object"
        case list():
            return "array"
        case _:
            assert isinstance(item, JsonDatetime), item
            return item.sql_type.display_name


_ROUNDINGS: Final[dict[str, Callable[[Decimal], Decimal]]] = {
    "abs": Decimal.copy_abs,
    "ceiling": numeric.ceil,
    "floor": numeric.floor,
}
