"""Row security policies as they are stored: parts of the descriptor of their table.

Source: PostgreSQL docs, "pg_policy".
"""

from __future__ import annotations

from functools import cached_property
from typing import TYPE_CHECKING, Final

import msgspec

from sql.ast.policies import PolicyCommand
from sql.ast.query import Expression, Select, Values
from sql.ast.walk import walk
from sql.catalog.trees import read_needs, tree_needs

if TYPE_CHECKING:
    from collections.abc import Iterator

    from sql.catalog.base import Need

POLICY_ROW: Final = "\0row"
"""What a stored condition calls its table's row. No statement can write that name: no sub-query
hides it, and a column that has it as its qualifier is read by a policy, not by the user."""
PUBLIC_ROLE: Final = 0


class PolicyCondition(msgspec.Struct, frozen=True, array_like=True):
    """USING or WITH CHECK, qualified like the query of a view; ``depends_on`` is as in ``View``."""

    expression: Expression
    depends_on: tuple[tuple[int, int], ...] = ()


class Policy(msgspec.Struct, frozen=True, array_like=True, dict=True, kw_only=True):
    """A policy. A table keeps its policies sorted by name."""

    id: int
    name: str
    command: PolicyCommand
    is_permissive: bool
    role_ids: tuple[int, ...]
    using: PolicyCondition | None = None
    check: PolicyCondition | None = None
    comment: str = ""

    @property
    def conditions(self) -> tuple[PolicyCondition, ...]:
        """Those that it has."""
        return tuple(each for each in (self.using, self.check) if each is not None)

    @cached_property
    def has_subquery(self) -> bool:
        """Whether one of its conditions has a sub-query."""
        nodes = (node for each in self.conditions for node in walk(each.expression))
        return any(isinstance(node, Select | Values) for node in nodes)

    def needs(self) -> Iterator[Need]:
        """Yield the columns, relations, types and routines in its conditions."""
        for each in self.conditions:
            yield from read_needs(each.depends_on, "policy", self.id)
            yield from tree_needs(each.expression, kind="policy", part=self.id)
