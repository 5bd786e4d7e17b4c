"""Reads a path into its nodes. A datum is the canonical text, which reads back the same.

Errors: 42601 with PostgreSQL's words for where the path stops making sense, 22P02 for an empty one,
2201B for a bad regular expression, 54001 beyond ``NESTING_MAX``.

Source: PostgreSQL docs, "The SQL/JSON Path Language", "jsonpath Type".
"""

from collections.abc import Callable
from decimal import Decimal
from typing import Final, TypeGuard, get_args

from sql.errors import (
    FeatureNotSupported,
    InternalError,
    InvalidTextRepresentation,
    NumericValueOutOfRange,
    SqlError,
    SqlSyntaxError,
    StatementTooComplex,
)
from sql.types.jsonpath.lexer import Kind, Token, syntax_error, tokenize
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
from sql.types.jsonpath.output import jsonpath_text
from sql.types.numbers.numeric import numeric_in
from sql.types.scalar_text import decode_utf8
from sql.types.text_cache import text_cache

NESTING_MAX: Final = 100
"""Levels of parentheses, and operators of one rank in a row, that may stand in each other."""
METHODS: Final = frozenset(
    (
        *("abs", "size", "type", "floor", "double", "ceiling", "keyvalue"),
        *("bigint", "boolean", "decimal", "integer", "number", "string"),
    )
)
_DATETIME_METHODS: Final = ("datetime", "date", "time", "time_tz", "timestamp", "timestamp_tz")
PATTERN_CHECKS: Final[list[Callable[[str, str], object]]] = []
"""The regex compiler adds a check of pattern and flags here, which raises 2201B."""
_COMPARISONS: Final = {
    "==": "==",
    "!=": "!=",
    "<>": "!=",
    "<": "<",
    "<=": "<=",
    ">": ">",
    ">=": ">=",
}
_COMPARING: Final = 2
_RANKS: Final = {
    "||": 0,
    "&&": 1,
    **dict.fromkeys(_COMPARISONS, _COMPARING),
    **dict.fromkeys(("+", "-"), 3),
    **dict.fromkeys(("*", "/", "%"), 4),
}
_CONSTANTS: Final = {"true": True, "false": False, "null": None}
_LEVEL_MAX: Final = 0x7FFFFFFF
_VERSION: Final = 1
_PREDICATES: Final = get_args(Predicate)


def jsonpath_in(text: str) -> str:
    """Return the canonical text of ``jsonpath`` input."""
    return jsonpath_text(_Parser(text).read())


@text_cache(maxsize=1024)
def parse_jsonpath(text: str) -> JsonPath:
    """Return the nodes of a datum."""
    return _Parser(text).read()


def jsonpath_recv(data: bytes) -> str:
    """Read the binary form, ``version:1 | text``. XX000 for another version."""
    version = data[0] if data else 0
    if version != _VERSION:
        raise InternalError(f"unsupported jsonpath version number: {version}")
    return jsonpath_in(decode_utf8(data[1:]))


def jsonpath_send(value: str) -> bytes:
    """Write the binary form."""
    return bytes((_VERSION,)) + value.encode()


def _is_predicate(node: Expression | Predicate) -> TypeGuard[Predicate]:
    return isinstance(node, _PREDICATES)


class _Parser:
    """Recursive descent; whether a parenthesis holds a predicate shows when it is closed."""

    def __init__(self, text: str) -> None:
        self._text = text
        self._tokens = tokenize(text)
        self._token = next(self._tokens)
        self._depth = 0
        self._filters = 0
        self._subscripts = 0
        self._misplaced = ""
        """The first ``@`` or ``last`` out of place: reported only if the rest is well formed."""

    def read(self) -> JsonPath:
        if self._is_at_end():
            raise InvalidTextRepresentation(
                f'invalid input syntax for type jsonpath: "{self._text}"'
            )
        strict = self._accept_word("strict")
        if not strict:
            self._accept_word("lax")
        # The canonical text may have one more pair of parentheses, around it all.
        self._depth -= self._is_operator("(")
        root = self._operation()
        if not self._is_at_end():
            raise self._error()
        if self._misplaced:
            raise SqlSyntaxError(self._misplaced)
        return JsonPath(root, strict)

    def _advance(self) -> None:
        self._token = next(self._tokens)

    def _is_at_end(self) -> bool:
        return self._token.kind is Kind.END

    def _error(self) -> SqlError:
        return syntax_error(self._token.near)

    def _is_operator(self, *texts: str) -> bool:
        token = self._token
        return token.kind is Kind.OPERATOR and token.text in texts

    def _accept(self, text: str) -> bool:
        found = self._is_operator(text)
        if found:
            self._advance()
        return found

    def _expect(self, text: str) -> None:
        if not self._accept(text):
            raise self._error()

    def _accept_word(self, word: str) -> bool:
        token = self._token
        found = token.kind is Kind.WORD and token.text.lower() == word
        if found:
            self._advance()
        return found

    def _expect_word(self, word: str) -> None:
        if not self._accept_word(word):
            raise self._error()

    def _expect_string(self) -> str:
        token = self._token
        if token.kind is not Kind.STRING:
            raise self._error()
        self._advance()
        return token.text

    def _enter(self, levels: int = 1) -> None:
        self._depth += levels
        if self._depth > NESTING_MAX:
            raise StatementTooComplex("stack depth limit exceeded")

    def _predicate(self, node: Expression | Predicate) -> Predicate:
        """Return a node that has to be a predicate; if it is none, something is missing here."""
        if _is_predicate(node):
            return node
        raise self._error()

    def _expression(self, node: Expression | Predicate) -> Expression:
        if _is_predicate(node):
            raise self._error()
        return node  # type: ignore[return-value]  # the guard does not narrow the other way

    def _operation(self, lowest: int = 0) -> Expression | Predicate:
        """Read an operand and all operators after it that bind at least as strongly as asked."""
        may_be_predicate = lowest <= _COMPARING
        left = self._alone() if may_be_predicate and self._stands_alone() else self._signed()
        depth = self._depth
        while (rank := self._rank()) >= lowest:
            text = self._token.text
            if rank == _COMPARING:
                left = self._expression(left)
                self._advance()
                if text in _COMPARISONS:
                    right = self._expression(self._operation(rank + 1))
                    left = Comparison(_COMPARISONS[text], left, right)
                else:
                    is_regex = text.lower() == "like_regex"
                    left = self._like_regex(left) if is_regex else self._starts_with(left)
                continue
            self._enter()
            if rank < _COMPARING:
                left = self._predicate(left)
                self._advance()
                condition = self._predicate(self._operation(rank + 1))
                left = Either(left, condition) if text == "||" else Both(left, condition)
            else:
                left = self._expression(left)
                self._advance()
                left = Arithmetic(text, left, self._expression(self._operation(rank + 1)))
        self._depth = depth
        return left

    def _rank(self) -> int:
        """Tell how strongly the operator here binds, -1 if there is none."""
        token = self._token
        if token.kind is Kind.OPERATOR:
            return _RANKS.get(token.text, -1)
        is_test = token.kind is Kind.WORD and token.text.lower() in ("starts", "like_regex")
        return _COMPARING if is_test else -1

    def _starts_with(self, operand: Expression) -> StartsWith:
        self._expect_word("with")
        token = self._token
        if token.kind not in (Kind.STRING, Kind.VARIABLE):
            raise self._error()
        self._advance()
        is_string = token.kind is Kind.STRING
        return StartsWith(operand, Literal(token.text) if is_string else PathVariable(token.text))

    def _like_regex(self, operand: Expression) -> LikeRegex:
        pattern = self._expect_string()
        letters = self._expect_string() if self._accept_word("flag") else ""
        for letter in letters:
            if letter not in "ismxq":
                raise SqlSyntaxError(
                    "invalid input syntax for type jsonpath",
                    detail=f'Unrecognized flag character "{letter}" in LIKE_REGEX predicate.',
                )
        if "x" in letters and "q" not in letters:
            raise FeatureNotSupported(
                'XQuery "x" flag (expanded regular expressions) is not implemented'
            )
        for check in PATTERN_CHECKS:
            check(pattern, letters)
        return LikeRegex(operand, pattern, "".join(f for f in "ismxq" if f in letters))

    def _signed(self) -> Expression | Predicate:
        if not self._is_operator("+", "-"):
            return self._accessed()
        operator = self._token.text
        self._advance()
        # In the canonical text the second of two signs is in parentheses, which count as much.
        is_repeated = self._is_operator("+", "-")
        self._enter(int(is_repeated))
        operand = self._expression(self._signed())
        self._depth -= is_repeated
        match operand:
            case Literal(Decimal() as value):
                return Literal(value.copy_negate() if operator == "-" and value else value)
            case _:
                return Sign(operator, operand)

    def _stands_alone(self) -> bool:
        """Tell whether a predicate begins here that can be no operand."""
        token = self._token
        return self._is_operator("!") or (
            token.kind is Kind.WORD and token.text.lower() == "exists"
        )

    def _alone(self) -> Predicate:
        if not self._accept("!"):
            self._advance()
            return self._exists()
        if self._accept_word("exists"):
            return Negation(self._exists())
        return Negation(self._predicate(self._parenthesized()))

    def _accessed(self) -> Expression | Predicate:
        """Read a primary with its steps, or a predicate in parentheses."""
        if self._is_operator("("):
            start = self._parenthesized()
            if _is_predicate(start) and self._accept_word("is"):
                self._expect_word("unknown")
                return IsUnknown(start)
        else:
            start = self._primary()
        steps: list[Step] = []
        while self._is_operator(".", "[", "?"):
            steps.append(self._step())
        if not steps:
            return start
        if isinstance(start, Chain):
            return Chain(start.start, (*start.steps, *steps))
        return Chain(start, tuple(steps))

    def _exists(self) -> ExistsPredicate:
        self._expect("(")
        self._enter()
        operand = self._expression(self._operation(_COMPARING + 1))
        self._depth -= 1
        self._expect(")")
        return ExistsPredicate(operand)

    def _parenthesized(self) -> Expression | Predicate:
        self._expect("(")
        self._enter()
        node = self._operation()
        self._depth -= 1
        self._expect(")")
        return node

    def _primary(self) -> Expression:
        token = self._token
        found: Expression
        match token.kind, token.text:
            case Kind.STRING, text:
                found = Literal(text)
            case ((Kind.INTEGER | Kind.NUMBER), text):
                found = Literal(numeric_in(text))
            case Kind.VARIABLE, name:
                found = PathVariable(name)
            case Kind.OPERATOR, "$":
                found = Root()
            case Kind.OPERATOR, "@":
                found = Current()
                if not self._filters:
                    self._misplaced = self._misplaced or "@ is not allowed in root expressions"
            case Kind.WORD, text if text in _CONSTANTS:
                found = Literal(_CONSTANTS[text])
            case Kind.WORD, text if text.lower() == "last":
                found = Last()
                if not self._subscripts:
                    self._misplaced = self._misplaced or "LAST is allowed only in array subscripts"
            case _:
                raise self._error()
        self._advance()
        return found

    def _step(self) -> Step:
        if self._accept("?"):
            self._filters += 1
            self._expect("(")
            self._enter()
            condition = self._predicate(self._operation())
            self._depth -= 1
            self._expect(")")
            self._filters -= 1
            return Filter(condition)
        if self._accept("["):
            return self._subscript()
        self._expect(".")
        if self._accept("*"):
            return AnyMember()
        if self._accept("**"):
            return self._levels()
        token = self._token
        if token.kind is Kind.INTEGER and not token.near.isdigit():
            token = Token(
                Kind.WORD, token.near, token.near
            )  # For 15, the 0x1F of ". 0x1F" is a key.
        if token.kind not in (Kind.WORD, Kind.STRING):
            raise self._error()
        self._advance()
        if token.kind is Kind.STRING or not self._is_operator("("):
            return MemberAccessor(token.text)
        return self._method(token.text.lower())

    def _method(self, name: str) -> Step:
        if name not in METHODS and name not in _DATETIME_METHODS:
            raise self._error()
        self._expect("(")
        step = Method(name) if name in METHODS else Datetime(None, name)
        if self._accept(")"):
            return step
        if name == "datetime":
            step = Datetime(self._expect_string())
        elif name.startswith("time"):
            step = Datetime(None, name, self._expect_integer())
        elif name == "decimal":
            step = Method(name, self._precision_and_scale())
        self._expect(")")
        return step

    def _precision_and_scale(self) -> tuple[int, ...]:
        numbers: list[int] = []
        while not numbers or self._accept(","):
            is_negative = not self._accept("+") and self._accept("-")
            numbers.append(self._expect_integer() * (-1 if is_negative else 1))
        if len(numbers) > 2:
            raise SqlSyntaxError(
                "invalid input syntax for type jsonpath",
                detail=".decimal() can only have an optional precision[,scale].",
            )
        return tuple(numbers)

    def _expect_integer(self) -> int:
        token = self._token
        if token.kind is not Kind.INTEGER:
            raise self._error()
        self._advance()
        return int(numeric_in(token.text))

    def _subscript(self) -> Step:
        if self._accept("*"):
            self._expect("]")
            return AnyElement()
        self._subscripts += 1
        self._enter()
        ranges: list[tuple[Expression, Expression | None]] = []
        while True:
            first = self._expression(self._operation(_COMPARING + 1))
            last = (
                self._expression(self._operation(_COMPARING + 1))
                if self._accept_word("to")
                else None
            )
            ranges.append((first, last))
            if not self._accept(","):
                break
        self._expect("]")
        self._depth -= 1
        self._subscripts -= 1
        return Subscripts(tuple(ranges))

    def _levels(self) -> AnyLevel:
        if not self._accept("{"):
            return AnyLevel()
        first = last = self._level()
        if self._accept_word("to"):
            last = self._level()
        self._expect("}")
        return AnyLevel(first, last)

    def _level(self) -> int | None:
        if self._accept_word("last"):
            return None
        token = self._token
        if token.kind is not Kind.INTEGER:
            raise self._error()
        if int(token.text) > _LEVEL_MAX:
            raise NumericValueOutOfRange(f'value "{token.text}" is out of range for type integer')
        self._advance()
        return int(token.text)
