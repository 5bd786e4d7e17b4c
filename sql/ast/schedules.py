"""CREATE, ALTER and DROP SCHEDULE."""

from sql.ast.ddl import RoleSpec
from sql.ast.indexes import StorageOption
from sql.ast.node import ObjectDdl
from sql.span import NO_SPAN, Span


class CreateSchedule(ObjectDdl, frozen=True):
    """``CREATE SCHEDULE [IF NOT EXISTS] name CRON 'expression' [clause ...] AS body``.

    Each clause is one of the ``options``, the body too: ``command`` for SQL, ``block`` for
    ``BEGIN ... END``.
    """

    name: str
    options: tuple[StorageOption, ...]
    if_not_exists: bool = False
    span: Span = NO_SPAN

    @property
    def command(self) -> str:
        """The command tag."""
        return "CREATE SCHEDULE"


class AlterSchedule(ObjectDdl, frozen=True):
    """``ALTER SCHEDULE [IF EXISTS] name``: clauses, RENAME TO, OWNER TO, or DELETE RUN."""

    name: str
    if_exists: bool = False
    options: tuple[StorageOption, ...] = ()
    new_name: str = ""
    owner: RoleSpec | None = None
    deleted_run: int | None = None
    span: Span = NO_SPAN

    @property
    def command(self) -> str:
        """The command tag."""
        return "ALTER SCHEDULE"


class DropSchedule(ObjectDdl, frozen=True):
    """``DROP SCHEDULE [IF EXISTS] name, ...``."""

    names: tuple[str, ...]
    if_exists: bool = False
    span: Span = NO_SPAN

    @property
    def command(self) -> str:
        """The command tag."""
        return "DROP SCHEDULE"
