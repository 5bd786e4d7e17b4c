"""ALTER EXTENSION."""

from sql.ast.drops import DropDetail
from sql.ast.node import ObjectDdl
from sql.ast.query import QualifiedName
from sql.span import NO_SPAN, Span


class _AlterExtension(ObjectDdl, frozen=True):
    name: str

    @property
    def command(self) -> str:
        """The command tag."""
        return "ALTER EXTENSION"


class UpdateExtension(_AlterExtension, frozen=True):
    """``ALTER EXTENSION name UPDATE [TO version]``."""

    version: str | None = None
    span: Span = NO_SPAN


class MoveExtension(_AlterExtension, frozen=True):
    """``ALTER EXTENSION name SET SCHEMA schema``."""

    schema: str
    span: Span = NO_SPAN


class ChangeMember(_AlterExtension, frozen=True):
    """``ALTER EXTENSION name {ADD | DROP} kind member``."""

    is_added: bool
    kind: str
    member: QualifiedName
    detail: DropDetail
    span: Span = NO_SPAN
