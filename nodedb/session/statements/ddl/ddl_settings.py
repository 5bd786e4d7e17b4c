"""The variables of a session that DDL follows, and the checks of those that DDL stores."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from nodedb.runtime.fibers import own_fiber
from nodedb.session.context.assignment import check_stored
from nodedb.session.variables.settings import BY_NAME
from nodedb.session.variables.variable_values import join_values
from sql.ast.deparse_names import split_identifiers
from sql.ddl.alter_table.relabel import is_always_utc
from sql.versions import Change

if TYPE_CHECKING:
    from nodedb.session.context.context import SessionContext
    from sql.ast.indexes import OptionValue
    from sql.types.io import FormatContext
    from sql.versions import PostgresVersion

_SET_BY_NEWER_DUMPS: Final = ("transaction_timeout", "check_function_bodies", "xmloption")
"""pg_dump and pg_restore begin by setting these. The first came with 17, as MAINTAIN did."""


class SessionDdlSettings:
    """Implements ``sql.ddl.services.DdlSettings``."""

    def __init__(self, session: SessionContext) -> None:
        self._session = session

    @property
    def default_table_method(self) -> str:
        """The access method of a new table that names none."""
        return self._session.settings.get("default_table_access_method")

    @property
    def is_utc(self) -> bool:
        """Tell whether the session's time zone is UTC."""
        return is_always_utc(self._session.settings.get("timezone"))

    @property
    def formats(self) -> FormatContext:
        """What the session reads and writes values' texts by."""
        return self._session.settings.format

    @property
    def configured_postgres(self) -> PostgresVersion:
        """The version that the administrator has given the node."""
        return self._session.node.configured_postgres

    @property
    def self_grant_options(self) -> frozenset[str]:
        """The words of ``createrole_self_grant``."""
        return frozenset(
            split_identifiers(self._session.settings.get("createrole_self_grant").lower())
        )

    def make_scram_secret(self, password: str) -> str:
        """Return the stored form of a password."""
        session = self._session
        iterations = int(session.settings.get("scram_iterations"))
        return session.node.make_scram_secret(password, iterations=iterations, pause=self._pause)

    def _pause(self) -> None:
        if (fiber := own_fiber()) is not None:
            fiber.wait(self._session.time_slice.pause())

    def is_written_for_18(self) -> bool:
        """Tell whether the session speaks 18, or loads a dump that PostgreSQL 15 would refuse."""
        if Change.CATALOG_SHAPES in self._session.catalog().postgres.changes:
            return True
        return all(map(self._session.settings.is_chosen, _SET_BY_NEWER_DUMPS))

    def stored_setting(self, name: str, values: tuple[OptionValue, ...] | None) -> tuple[str, str]:
        """Check ALTER ROLE or DATABASE ... SET; return the variable's proper name and its text."""
        text = self._session.settings.show(name) if values is None else join_values(name, values)
        check_stored(self._session, name, text)
        variable = BY_NAME.get(name.lower())
        return (name if variable is None else variable.name), text

    def tenant_setting(self, name: str, values: tuple[OptionValue, ...]) -> tuple[str, str]:
        """Do as ``stored_setting`` for a share or a ceiling, which no session can set."""
        text = join_values(name, values)
        self._session.settings.checked(name, text)
        return name, text

    def may_store_setting(self, name: str) -> bool:
        """Tell whether the role may store a variable's value, and take a stored one away."""
        return self._session.settings.may_store(name)
