"""A session's connections to foreign servers, one for each user mapping (ADR 0084).

Source: PostgreSQL docs, "postgres_fdw" (Connection Management, Transaction Management).
"""

from __future__ import annotations

import re
from typing import TYPE_CHECKING

from nodedb.session.context.attachments import Attachment
from nodedb.session.foreign.remote import RemoteSession
from sql.catalog.descriptors.foreign import ForeignServer, UserMapping
from sql.errors import (
    ConnectionFailure,
    ProhibitedSqlStatementAttempted,
    UndefinedObject,
)
from sql.extensions.postgres_fdw.link import ListedConnection
from sql.extensions.postgres_fdw.options import as_boolean

if TYPE_CHECKING:
    from nodedb.session.context.context import SessionContext
    from sql.catalog.snapshot import CatalogSnapshot


class RemoteServers(Attachment):
    """Implements ``sql.extensions.postgres_fdw.link.Servers``."""

    rank = 1
    has_effects = True

    def __init__(self, session: SessionContext) -> None:
        self._session = session
        self._by_mapping: dict[int, RemoteSession] = {}

    async def enter(self, server_id: int, role_id: int) -> RemoteSession:
        """Return the transaction of a role's user mapping; 0 is the current user.

        Raises 42704 without a mapping, 2F003 without a password that is needed, 08001, 08006.
        """
        session = self._session
        catalog, role_id = session.catalog(), role_id or session.user_id
        server, role = catalog.snapshot.get(server_id), catalog.snapshot.role_by_id(role_id)
        assert isinstance(server, ForeignServer), server_id
        role_name = "" if role is None else role.name
        for each in (role_id, 0):
            mapping = catalog.snapshot.find(UserMapping, catalog.database_id, "", (server_id, each))
            if mapping is not None:
                break
        else:
            raise UndefinedObject(f'user mapping not found for "{role_name}"').in_18(
                message=f'user mapping not found for user "{role_name}", server "{server.name}"'
            )
        required = dict(mapping.options).get("password_required", "true")
        is_superuser = role is not None and role.superuser
        needs_password = not is_superuser and as_boolean("password_required", required)
        if needs_password:
            _check_credentials(server, mapping)
        session.block.ensure_transaction(session.query_start)
        session.block.attached.add(self)
        remote = self._by_mapping.get(mapping.id)
        if remote is not None and (remote.is_open or await self._begins_again(remote)):
            _check_asked(remote, needs_password=needs_password)
            return remote
        remote = RemoteSession(session, server, mapping, self._options(server, mapping, role_name))
        try:
            await remote.connect()
            _check_asked(remote, needs_password=needs_password)
            await remote.configure()
            await remote.begin()
        except BaseException:
            remote.close()
            raise
        self._by_mapping[mapping.id] = remote
        return remote

    async def _begins_again(self, remote: RemoteSession) -> bool:
        """Begin on a connection that was kept, or close it: its server may have gone meanwhile."""
        if _is_valid(remote, self._session.catalog().snapshot):
            try:
                await remote.begin()
            except ConnectionFailure:
                pass
            else:
                return True
        self._close(remote)
        return False

    def _options(self, server: ForeignServer, mapping: UserMapping, role: str) -> dict[str, str]:
        options = {"user": role, "application_name": "postgres_fdw"}
        options |= dict(server.options) | dict(mapping.options)
        session = self._session
        database = session.catalog().snapshot.get(session.database_id)
        escapes = {
            "%": "%",
            "a": session.services.get_setting("application_name") or "[unknown]",
            "d": "" if database is None else database.name,
            "p": str(session.process_id),
            "u": session.services.session_user_name,
        }
        name = re.sub("%(.?)", lambda found: escapes.get(found[1], ""), options["application_name"])
        return options | {"application_name": name}

    def _close(self, remote: RemoteSession) -> None:
        remote.close()
        del self._by_mapping[remote.mapping.id]

    def _close_unwanted(self) -> None:
        committed = self._session.node.metadata.catalog
        for remote in list(self._by_mapping.values()):
            keeps = dict(remote.server.options).get("keep_connections", "true")
            is_wanted = as_boolean("keep_connections", keeps) and _is_valid(remote, committed)
            if not remote.is_open and not is_wanted:
                self._close(remote)

    # The extension's functions

    def listed(self) -> list[ListedConnection]:
        """Describe the connections."""
        self._close_unwanted()
        snapshot = self._session.catalog().snapshot
        return [
            ListedConnection(
                self._server_name(remote),
                _user_name(remote.mapping, snapshot),
                _is_valid(remote, snapshot),
                remote.is_open,
                None,
                remote.process_id,
            )
            for remote in self._by_mapping.values()
        ]

    def _server_name(self, remote: RemoteSession) -> str | None:
        server = self._session.catalog().snapshot.get(remote.server.id)
        return None if server is None else server.name

    def disconnect(self, server_id: int | None) -> bool:
        """Close the idle connections to a server, or to all; tell whether there were any."""
        self._close_unwanted()
        chosen = [each for each in self._by_mapping.values() if server_id in (None, each.server.id)]
        for remote in chosen:
            if not remote.is_open:
                self._close(remote)
                continue
            name = self._server_name(remote)
            whose = (
                "dropped server connection" if name is None else f'connection for server "{name}"'
            )
            self._session.notice(
                "WARNING", "01000", f"cannot close {whose} because it is still in use"
            )
        return not all(remote.is_open for remote in chosen)

    def end_session(self) -> None:
        """End all connections: the session is over."""
        for remote in list(self._by_mapping.values()):
            self._close(remote)

    # The local transaction

    def has_work(self) -> bool:
        """Return True: the remote transactions follow the local one."""
        return True

    def outside_writes(self) -> int:
        """Count how often the remote transactions have been asked to write."""
        return sum(remote.write_count for remote in self._by_mapping.values())

    async def commit_elsewhere(self) -> None:
        """Commit the remote transactions; last those that cannot be taken back."""
        self._session.block.validate()  # What is known to fail does so before anybody commits.
        remotes = [remote for remote in self._by_mapping.values() if remote.is_open]
        for remote in sorted(remotes, key=lambda each: (each.write_count > 0, not each.is_lost)):
            await remote.commit()

    def roll_back_to(self, level: int, _mark: None) -> None:
        """Roll back what was done at a level and below it; 0 is the whole transaction."""
        for remote in self._by_mapping.values():
            if remote.is_open:
                remote.undo(level)

    def end(self, *, committed: bool) -> None:  # noqa: ARG002  a committed one is not open
        """Roll back the remote transactions that are still open."""
        self.roll_back_to(0, None)
        self._close_unwanted()

    def release(self, level: int) -> None:
        """Make what was done at a level and below it part of the one above."""
        for remote in self._by_mapping.values():
            remote.release(level)


def _user_name(mapping: UserMapping, snapshot: CatalogSnapshot) -> str | None:
    if snapshot.get(mapping.id) is None:
        return None
    role = snapshot.role_by_id(mapping.role_id)
    return "public" if role is None else role.name


def _is_valid(remote: RemoteSession, snapshot: CatalogSnapshot) -> bool:
    """Tell whether a connection would be made in the same way now."""
    return not remote.is_lost and all(
        getattr(snapshot.get(each.id), "options", None) == each.options
        for each in (remote.server, remote.mapping)
    )


def _check_credentials(server: ForeignServer, mapping: UserMapping) -> None:
    """Refuse what would log an ordinary role in by something that is the node's."""
    if not dict(mapping.options).get("password"):
        raise ProhibitedSqlStatementAttempted(
            "password is required",
            detail="Non-superusers must provide a password in the user mapping.",
        )
    if {"sslcert", "sslkey"} & dict(server.options).keys():
        raise ProhibitedSqlStatementAttempted(
            "sslcert and sslkey of a server are superuser-only",
            hint="A superuser can put them into the user mapping.",
        )


def _check_asked(remote: RemoteSession, *, needs_password: bool) -> None:
    if needs_password and not remote.was_asked_for_password:
        raise ProhibitedSqlStatementAttempted(
            "password is required",
            detail="Non-superuser cannot connect if the server does not request a password.",
            hint="Target server's authentication method must be changed or password_required=false "
            "set in the user mapping attributes.",
        )
