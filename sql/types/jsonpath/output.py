"""The canonical text of a path: quoted keys, parentheses where operators need them.

Differs from PostgreSQL: an operator that is followed by a step keeps its parentheses everywhere.
PostgreSQL leaves them out inside another operator, and then cannot read the path back.

Source: PostgreSQL docs, "jsonpath Type".
"""

from decimal import Decimal
from typing import Final

from sql.types.json.text import quote_json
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
from sql.types.numbers.numeric import numeric_out

Node = Expression | Predicate
_RANKS: Final = {"||": 0, "&&": 1, "+": 3, "-": 3, "*": 4, "/": 4, "%": 4}
_PREDICATE_RANK: Final = 2
_SIGN_RANK: Final = 5
_OPERAND_RANK: Final = 6


def jsonpath_text(path: JsonPath) -> str:
    """Write a path."""
    return ("strict " if path.strict else "") + _enclosed(path.root)


def _rank(node: Node) -> int:
    """Tell how strongly a node binds: an operand that binds no stronger is put in parentheses."""
    match node:
        case Either():
            return _RANKS["||"]
        case Both():
            return _RANKS["&&"]
        case Comparison() | StartsWith() | LikeRegex():
            return _PREDICATE_RANK
        case Arithmetic(operator):
            return _RANKS[operator]
        case Sign():
            return _SIGN_RANK
        case _:
            return _OPERAND_RANK


def _enclosed(node: Node) -> str:
    text = _text(node)
    return text if _rank(node) == _OPERAND_RANK else f"({text})"


def _operand(node: Node, parent: Node) -> str:
    return _enclosed(node) if _rank(node) <= _rank(parent) else _text(node)


def _text(node: Node) -> str:
    match node:
        case Literal(value):
            return _constant(value)
        case PathVariable(name):
            return f"${quote_json(name)}"
        case Root():
            return "$"
        case Current():
            return "@"
        case Last():
            return "last"
        case Chain(start, steps):
            return _start(start) + "".join(map(_step, steps))
        case Either(left, right):
            return f"{_operand(left, node)} || {_operand(right, node)}"
        case Both(left, right):
            return f"{_operand(left, node)} && {_operand(right, node)}"
        case Arithmetic(operator, first, second) | Comparison(operator, first, second):
            return f"{_operand(first, node)} {operator} {_operand(second, node)}"
        case Sign(operator, operand):
            return operator + _operand(operand, node)
        case Negation(condition):
            return f"!({_text(condition)})"
        case IsUnknown(condition):
            return f"({_text(condition)}) is unknown"
        case ExistsPredicate(operand):
            return f"exists ({_text(operand)})"
        case StartsWith(operand, prefix):
            return f"{_operand(operand, node)} starts with {_text(prefix)}"
        case LikeRegex(operand, pattern, flags):
            flag = f' flag "{flags}"' if flags else ""
            return f"{_operand(operand, node)} like_regex {quote_json(pattern)}{flag}"


def _constant(value: object) -> str:
    if isinstance(value, str):
        return quote_json(value)
    if isinstance(value, Decimal):
        return numeric_out(value)
    return "null" if value is None else str(value).lower()


def _start(node: Node) -> str:
    """Write what steps follow."""
    match node:
        case Negation() | IsUnknown() | ExistsPredicate():
            return f"({_text(node)})"
        case Literal(Decimal()):
            return f"({_text(node)})"
        case _:
            return _enclosed(node)


def _step(step: Step) -> str:
    match step:
        case MemberAccessor(key):
            return f".{quote_json(key)}"
        case AnyMember():
            return ".*"
        case AnyElement():
            return "[*]"
        case Subscripts(ranges):
            return f"[{','.join(_range(first, last) for first, last in ranges)}]"
        case AnyLevel():
            return _levels(step)
        case Filter(condition):
            return f"?({_text(condition)})"
        case Method(name, arguments):
            return f".{name}({','.join(_constant(Decimal(each)) for each in arguments)})"
        case Datetime(template, method, precision):
            argument = template if precision is None else Decimal(precision)
            return f".{method}({'' if argument is None else _constant(argument)})"


def _range(first: Expression, last: Expression | None) -> str:
    return _text(first) if last is None else f"{_text(first)} to {_text(last)}"


def _levels(step: AnyLevel) -> str:
    if step == AnyLevel():
        return ".**"
    first, last = ("last" if level is None else level for level in (step.first, step.last))
    return f".**{{{first}}}" if first == last else f".**{{{first} to {last}}}"
