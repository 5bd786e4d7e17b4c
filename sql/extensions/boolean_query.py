"""Operands joined by ``&``, ``|`` and ``!``: what ltxtquery and query_int have in common.

A query is a list in postfix order, so nothing here recurs, however deep its parentheses are.
"""

from collections.abc import Callable, Iterable, Sequence
from enum import Enum
from typing import Final, NamedTuple, TypeVar

from sql.catalog.tokens import EVERYTHING, TokenQuery, Without, all_of, any_of

ASKED_ITEMS_MAX: Final = 4000
ASKED_DEPTH_MAX: Final = 32
"""An index is not asked for longer queries, or those that change operators more often."""
_Operand = TypeVar("_Operand")


class BooleanOperator(Enum):
    """What stands between operands."""

    AND = "&"
    OR = "|"
    NOT = "!"
    OPEN = "("
    CLOSE = ")"


_AND: Final = BooleanOperator.AND
_OR: Final = BooleanOperator.OR
_NOT: Final = BooleanOperator.NOT


def to_postfix(tokens: Iterable[_Operand | BooleanOperator]) -> list[_Operand | BooleanOperator]:
    """Reorder the tokens of a well-formed query: ``!`` binds most, ``|`` least."""
    query: list[_Operand | BooleanOperator] = []
    waiting: list[BooleanOperator] = []
    for token in tokens:
        if token is _OR and waiting and waiting[-1] is _OR:
            query.append(token)
        elif isinstance(token, BooleanOperator) and token is not BooleanOperator.CLOSE:
            waiting.append(token)
        else:
            if token is BooleanOperator.CLOSE:
                while (mark := waiting.pop()) is not BooleanOperator.OPEN:
                    query.append(mark)
            else:
                query.append(token)
            while waiting and waiting[-1] in (_AND, _NOT):
                query.append(waiting.pop())
    return query + waiting


def to_text(query: Sequence[object]) -> str:
    """Write a query as PostgreSQL does, its operands by ``str``."""
    starts: list[int] = []  # Where the subquery begins that ends at each item.
    for at, item in enumerate(query):
        start = starts[-1] if isinstance(item, BooleanOperator) else at
        starts.append(starts[start - 1] if item is _AND or item is _OR else start)
    parts: list[str] = []
    pending: list[str | tuple[int, bool]] = [(len(query) - 1, True)]
    while pending:
        task = pending.pop()
        if isinstance(task, str):
            parts.append(task)
            continue
        at, is_enclosed = task
        item = query[at]
        if item is _NOT:
            is_compound = isinstance(query[at - 1], BooleanOperator)
            pending += (" )", (at - 1, True), "!( ") if is_compound else ((at - 1, True), "!")
        elif isinstance(item, BooleanOperator):
            sides = (at - 1, False), f" {item.value} ", (starts[at - 1] - 1, False)
            pending += (" )", *sides, "( ") if item is _OR and not is_enclosed else sides
        else:
            parts.append(str(item))
    return "".join(parts)


def holds(
    query: Sequence[_Operand | BooleanOperator], is_there: Callable[[_Operand], bool]
) -> bool:
    """Evaluate a query."""
    stack: list[bool] = []
    for item in query:
        if not isinstance(item, BooleanOperator):
            stack.append(is_there(item))
        elif item is _NOT:
            stack[-1] = not stack[-1]
        else:
            right = stack.pop()
            stack[-1] = stack[-1] and right if item is _AND else stack[-1] or right
    return stack[0]


class _Rows(NamedTuple):
    """The rows that a query finds, or all others."""

    query: TokenQuery
    is_negated: bool = False
    mark: BooleanOperator | None = None
    depth: int = 0


def token_query(
    query: Sequence[_Operand | BooleanOperator],
    of_operand: Callable[[_Operand], TokenQuery],
    *,
    is_exact: bool,
) -> TokenQuery:
    """Return what an index is asked for.

    ``is_exact``: the operands' queries find no row too many. Then the result finds none either, or
    is ``EVERYTHING``.
    """
    if len(query) > ASKED_ITEMS_MAX:
        return EVERYTHING
    stack: list[_Rows] = []
    for item in query:
        if not isinstance(item, BooleanOperator):
            stack.append(_Rows(of_operand(item)))
        elif item is _NOT:
            rows = stack.pop()
            stack.append(
                rows._replace(is_negated=not rows.is_negated) if is_exact else _Rows(EVERYTHING)
            )
        else:
            stack[-2:] = [_joined(item, stack[-2:])]
            if stack[-1].depth > ASKED_DEPTH_MAX:
                return EVERYTHING
    return EVERYTHING if stack[0].is_negated else stack[0].query


def _joined(mark: BooleanOperator, sides: list[_Rows]) -> _Rows:
    depth = max(side.depth + (side.mark is not mark or side.is_negated) for side in sides)
    plain = [side.query for side in sides if not side.is_negated]
    negated = [side.query for side in sides if side.is_negated]
    if not negated:
        return _Rows((all_of if mark is _AND else any_of)(plain), mark=mark, depth=depth)
    if not plain:
        return _Rows((any_of if mark is _AND else all_of)(negated), is_negated=True, depth=depth)
    if mark is _AND:
        return _Rows(Without(plain[0], negated[0]), depth=depth)
    return _Rows(Without(negated[0], plain[0]), is_negated=True, depth=depth)
