"""Statements about row security policies. Syntax only: nothing here is resolved or checked."""

from typing import Literal

from sql.ast.ddl import RoleSpec
from sql.ast.node import ObjectDdl
from sql.ast.query import Expression, QualifiedName
from sql.span import NO_SPAN, Span

PolicyCommand = Literal["all", "select", "insert", "update", "delete"]


class CreatePolicy(ObjectDdl, frozen=True):
    """``CREATE POLICY``; no ``roles`` is PUBLIC."""

    name: str
    table: QualifiedName
    is_permissive: bool = True
    applies_to: PolicyCommand = "all"
    roles: tuple[RoleSpec, ...] = ()
    using: Expression | None = None
    check: Expression | None = None
    span: Span = NO_SPAN

    @property
    def command(self) -> str:
        """The command tag."""
        return "CREATE POLICY"


class AlterPolicy(ObjectDdl, frozen=True):
    """``ALTER POLICY``, other than RENAME; what is not given stays."""

    name: str
    table: QualifiedName
    roles: tuple[RoleSpec, ...] = ()
    using: Expression | None = None
    check: Expression | None = None
    span: Span = NO_SPAN

    @property
    def command(self) -> str:
        """The command tag."""
        return "ALTER POLICY"
