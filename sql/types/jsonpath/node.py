"""Nodes of a path: expressions give items, predicates give true, false or unknown.

A ``Chain`` is an expression followed by steps, each of which turns one item into any number.
Nesting is limited by the parser, so code that walks a tree may recurse.

Source: PostgreSQL docs, "The SQL/JSON Path Language".
"""

from dataclasses import dataclass
from decimal import Decimal


@dataclass(frozen=True, slots=True)
class Literal:
    """A string, number, ``true``, ``false`` or ``null``."""

    value: str | Decimal | bool | None


@dataclass(frozen=True, slots=True)
class PathVariable:
    """``$name``."""

    name: str


@dataclass(frozen=True, slots=True)
class Root:
    """``$``: the document."""


@dataclass(frozen=True, slots=True)
class Current:
    """``@``: the item that a filter looks at."""


@dataclass(frozen=True, slots=True)
class Last:
    """``last``: the highest subscript of the array around."""


@dataclass(frozen=True, slots=True)
class Arithmetic:
    """``left operator right`` with one of ``+ - * / %``."""

    operator: str
    left: "Expression"
    right: "Expression"


@dataclass(frozen=True, slots=True)
class Sign:
    """``+operand`` or ``-operand``."""

    operator: str
    operand: "Expression"


@dataclass(frozen=True, slots=True)
class Chain:
    """``start`` followed by at least one step."""

    start: "Expression | Predicate"
    steps: "tuple[Step, ...]"


@dataclass(frozen=True, slots=True)
class Comparison:
    """``left operator right`` with one of ``== != < <= > >=``."""

    operator: str
    left: "Expression"
    right: "Expression"


@dataclass(frozen=True, slots=True)
class Both:
    """``left && right``."""

    left: "Predicate"
    right: "Predicate"


@dataclass(frozen=True, slots=True)
class Either:
    """``left || right``."""

    left: "Predicate"
    right: "Predicate"


@dataclass(frozen=True, slots=True)
class Negation:
    """``!(operand)``."""

    operand: "Predicate"


@dataclass(frozen=True, slots=True)
class IsUnknown:
    """``(operand) is unknown``."""

    operand: "Predicate"


@dataclass(frozen=True, slots=True)
class ExistsPredicate:
    """``exists (operand)``."""

    operand: "Expression"


@dataclass(frozen=True, slots=True)
class StartsWith:
    """``operand starts with prefix``."""

    operand: "Expression"
    prefix: Literal | PathVariable


@dataclass(frozen=True, slots=True)
class LikeRegex:
    """``operand like_regex "pattern" flag "flags"``; flags in the order ``ismxq``."""

    operand: "Expression"
    pattern: str
    flags: str = ""


@dataclass(frozen=True, slots=True)
class MemberAccessor:
    """``.key``."""

    key: str


@dataclass(frozen=True, slots=True)
class AnyMember:
    """``.*``."""


@dataclass(frozen=True, slots=True)
class AnyElement:
    """``[*]``."""


@dataclass(frozen=True, slots=True)
class Subscripts:
    """``[first, first to last, ...]``; ``last`` is None for a single one."""

    ranges: "tuple[tuple[Expression, Expression | None], ...]"


@dataclass(frozen=True, slots=True)
class AnyLevel:
    """``.**{first to last}``; None is the deepest level."""

    first: int | None = 0
    last: int | None = None


@dataclass(frozen=True, slots=True)
class Filter:
    """``? (condition)``."""

    condition: "Predicate"


@dataclass(frozen=True, slots=True)
class Method:
    """``.name()`` without arguments."""

    name: str


@dataclass(frozen=True, slots=True)
class Datetime:
    """``.datetime("template")``."""

    template: str | None = None


@dataclass(frozen=True, slots=True)
class JsonPath:
    """A whole path; ``strict`` reports structural errors, lax adapts to the document."""

    root: "Expression | Predicate"
    strict: bool = False


Expression = Literal | PathVariable | Root | Current | Last | Arithmetic | Sign | Chain
Predicate = (
    Comparison | Both | Either | Negation | IsUnknown | ExistsPredicate | StartsWith | LikeRegex
)
Step = MemberAccessor | AnyMember | AnyElement | Subscripts | AnyLevel | Filter | Method | Datetime
