"""How deeply a statement may nest."""

from typing import Final

from sql.errors import StatementTooComplex

NESTING_DEPTH_MAX: Final = 5000
"""Levels an expression, query or operator chain may nest (54001 beyond); about as many as in
PostgreSQL. The parser and later stages recurse over the tree with up to five frames a level: a
process has to allow that many (``sys.setrecursionlimit``), or the answer is 54001 earlier."""
NESTED_QUERY_LEVELS: Final = 4
"""A query counts as so many levels, for it takes that many more frames."""


def too_deep() -> StatementTooComplex:
    """Return the 54001 of a statement that nests deeper than ``NESTING_DEPTH_MAX``."""
    return StatementTooComplex(
        "stack depth limit exceeded",
        hint=f"Expressions may nest {NESTING_DEPTH_MAX} levels deep."
        f" A subquery counts as {NESTED_QUERY_LEVELS} levels, besides the expression around it.",
    )
