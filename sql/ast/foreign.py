"""Statements about foreign data: wrappers, servers, user mappings, foreign tables."""

from typing import Literal

from sql.ast.ddl import CreateTable, RoleSpec
from sql.ast.node import Node, ObjectDdl
from sql.ast.query import QualifiedName
from sql.ast.table_settings import OptionChange
from sql.span import NO_SPAN, Span


class WrapperFunction(Node, frozen=True):
    """``HANDLER name``, ``VALIDATOR name``; without a name, ``NO HANDLER``, ``NO VALIDATOR``."""

    role: Literal["handler", "validator"]
    name: QualifiedName | None
    span: Span = NO_SPAN


class CreateWrapper(ObjectDdl, frozen=True):
    """``CREATE FOREIGN DATA WRAPPER name [function ...] [OPTIONS (...)]``."""

    name: str
    functions: tuple[WrapperFunction, ...]
    options: tuple[OptionChange, ...]
    span: Span = NO_SPAN

    @property
    def command(self) -> str:
        """The command tag."""
        return "CREATE FOREIGN DATA WRAPPER"


class AlterWrapper(ObjectDdl, frozen=True):
    """``ALTER FOREIGN DATA WRAPPER name [function ...] [OPTIONS (...)]``."""

    name: str
    functions: tuple[WrapperFunction, ...]
    options: tuple[OptionChange, ...]
    span: Span = NO_SPAN

    @property
    def command(self) -> str:
        """The command tag."""
        return "ALTER FOREIGN DATA WRAPPER"


class CreateServer(ObjectDdl, frozen=True):
    """``CREATE SERVER name [TYPE t] [VERSION v] FOREIGN DATA WRAPPER w [OPTIONS (...)]``."""

    name: str
    wrapper: str
    server_type: str | None
    version: str | None
    options: tuple[OptionChange, ...]
    if_not_exists: bool = False
    span: Span = NO_SPAN

    @property
    def command(self) -> str:
        """The command tag."""
        return "CREATE SERVER"


class AlterServer(ObjectDdl, frozen=True):
    """``ALTER SERVER name [VERSION v | VERSION NULL] [OPTIONS (...)]``."""

    name: str
    sets_version: bool
    version: str | None
    options: tuple[OptionChange, ...]
    span: Span = NO_SPAN

    @property
    def command(self) -> str:
        """The command tag."""
        return "ALTER SERVER"


class ChangeUserMapping(ObjectDdl, frozen=True):
    """``CREATE | ALTER | DROP USER MAPPING FOR role SERVER server [OPTIONS (...)]``."""

    verb: str
    role: RoleSpec
    server: str
    options: tuple[OptionChange, ...] = ()
    is_lenient: bool = False
    """With IF EXISTS or IF NOT EXISTS."""
    span: Span = NO_SPAN

    @property
    def command(self) -> str:
        """The command tag."""
        return f"{self.verb.upper()} USER MAPPING"


class CreateForeignTable(ObjectDdl, frozen=True):
    """``CREATE FOREIGN TABLE table SERVER server [OPTIONS (...)]``."""

    table: CreateTable
    server: str
    options: tuple[OptionChange, ...] = ()
    span: Span = NO_SPAN

    @property
    def command(self) -> str:
        """The command tag."""
        return "CREATE FOREIGN TABLE"


class ImportForeignSchema(ObjectDdl, frozen=True):
    """``IMPORT FOREIGN SCHEMA remote [LIMIT TO | EXCEPT (...)] FROM SERVER s INTO local ...``."""

    remote_schema: str
    server: str
    local_schema: str
    limit_to: tuple[str, ...] | None = None
    excepted: tuple[str, ...] = ()
    options: tuple[tuple[str, str], ...] = ()
    span: Span = NO_SPAN

    @property
    def command(self) -> str:
        """The command tag."""
        return "IMPORT FOREIGN SCHEMA"
