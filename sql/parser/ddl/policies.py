"""CREATE POLICY and ALTER POLICY.

Source: PostgreSQL docs, "CREATE POLICY", "ALTER POLICY".
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, cast

from sql.ast.drops import DropDetail
from sql.ast.policies import AlterPolicy, CreatePolicy, PolicyCommand
from sql.parser.ddl.roles import RoleParser

if TYPE_CHECKING:
    from sql.ast.ddl import RoleSpec
    from sql.ast.query import Expression
    from sql.ast.utility import Statement
    from sql.parser.cursor import Productions

_COMMANDS: Final = ("all", "select", "insert", "update", "delete")


class PolicyParser(RoleParser):
    """Row security policies."""

    __slots__ = ()

    def parse_create_policy(self, start: int) -> CreatePolicy:
        """CREATE POLICY."""
        name = self.parse_name()
        self.expect("on")
        table = self.parse_qualified_name()
        is_permissive = not self.accept("as") or self._is_permissive()
        command = cast("PolicyCommand", self.expect_any(_COMMANDS) if self.accept("for") else "all")
        roles, using, check = self._policy_clauses()
        return CreatePolicy(
            name, table, is_permissive, command, roles, using, check, self.span(start)
        )

    def parse_alter_policy(self, start: int) -> Statement:
        """ALTER POLICY."""
        name = self.parse_single_name()
        self.expect("on")
        table = self.parse_qualified_name()
        if self.kinds[self.pos] == "rename":
            return self.parse_common_change(start, "policy", name, DropDetail(relation=table))
        roles, using, check = self._policy_clauses()
        return AlterPolicy(name.name, table, roles, using, check, self.span(start))

    def _is_permissive(self) -> bool:
        at = self.pos
        if self.kinds[at] != "IDENT":
            raise self.unexpected()
        word = self.parse_name()
        if word not in ("permissive", "restrictive"):
            error = self.error_at(f'unrecognized row security option "{word}"', at)
            error.hint = "Only PERMISSIVE or RESTRICTIVE policies are supported currently."
            raise error
        return word == "permissive"

    def _policy_clauses(self) -> tuple[tuple[RoleSpec, ...], Expression | None, Expression | None]:
        """``[TO role, ...] [USING (condition)] [WITH CHECK (condition)]``."""
        roles = self.parse_roles() if self.accept("to") else ()
        using = self._policy_condition() if self.accept("using") else None
        if not self.accept("with"):
            return roles, using, None
        self.expect("check")
        return roles, using, self._policy_condition()

    def _policy_condition(self) -> Expression:
        self.expect("(")
        condition = self.parse_expression()
        self.expect(")")
        return condition


PRODUCTIONS: Final[Productions] = {
    "create policy": PolicyParser.parse_create_policy,
    "alter policy": PolicyParser.parse_alter_policy,
}
