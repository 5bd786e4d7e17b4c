"""A move: a publication and a slot at the source, and a subscription here, all of one name."""

from __future__ import annotations

import contextlib
import hashlib
import json
import time
from typing import TYPE_CHECKING, Final, NamedTuple

from nodedb.cli.importer.findings import ImportStopped
from nodedb.cli.importer.follow.connections import PATIENCE_SECONDS, connected, first_value
from nodedb.cli.importer.staging import PREFIX
from nodedb.cli.sql_client import SqlFailed
from nodedb.runtime.clock import SystemClock
from sql.ast.deparse_names import quote_literal

if TYPE_CHECKING:
    from collections.abc import Iterator

    from nodedb.cli.address import SqlTarget
    from nodedb.cli.sql_client import SqlClient

POLL_SECONDS: Final = 0.05


class MoveRecord(NamedTuple):
    """What later commands have to know. It is kept as JSON in the publication's comment."""

    definitions: dict[str, str]
    """The digests of the source's definitions at the time of the copy."""
    switched_at: str = ""
    """The cluster's time at the switch. From then on the application may write here."""
    storages: dict[str, str] | None = None
    """The ``storage_marks`` at the time of the copy. Version 1 has none."""
    version: int = 2


class DatabaseMove:
    """Finds, changes and removes the objects of one move."""

    def __init__(self, source: SqlTarget, cluster: SqlTarget, database: str) -> None:
        self.source = source
        self.cluster = cluster
        self.database = database
        self.target = cluster._replace(database=database)
        with connected(cluster) as client:
            cluster_id = first_value(client, "SELECT system_identifier FROM pg_control_system()")
        # A rehearsal on another cluster must not touch this move's slot.
        digest = hashlib.sha256(f"{cluster_id}\0{source.database}\0{database}".encode()).hexdigest()
        self.name = PREFIX + digest[:16]
        self.slot_row = f"FROM pg_replication_slots WHERE slot_name = '{self.name}'"
        self._lock_key = int(digest[:15], 16)

    @contextlib.contextmanager
    def claimed(self) -> Iterator[None]:
        """Keep other commands from changing the move."""
        with connected(self.source) as source:
            try:  # The session of a command that has just ended may need a moment to end too.
                source.run("SET lock_timeout = '1s'")
                source.run(f"SELECT pg_advisory_lock({self._lock_key})")
            except SqlFailed as error:
                if error.sqlstate != "55P03":
                    raise
                raise ImportStopped(
                    f'another command is copying or finishing "{self.database}": '
                    "wait for it, or interrupt it"
                ) from None
            yield

    # At the source

    def read_record(self, source: SqlClient) -> MoveRecord | None:
        """Return the record, if the source has one."""
        comment = first_value(
            source,
            "SELECT obj_description(oid, 'pg_publication') FROM pg_publication "
            f"WHERE pubname = '{self.name}'",
        )
        if not comment:
            return None
        fields = json.loads(comment)
        if fields.pop("version") > MoveRecord({}).version:
            raise ImportStopped("a later release of nodedb has begun this move: use that one")
        return MoveRecord(**fields)

    def write_record(self, source: SqlClient, record: MoveRecord) -> None:
        """Store the record. That also flushes the asynchronous commits before it to the slot."""
        source.run("SET synchronous_commit = local")
        comment = quote_literal(json.dumps(record._asdict()))
        source.run(f"COMMENT ON PUBLICATION {self.name} IS {comment}")

    def wait_for_free_slot(self, source: SqlClient) -> None:
        """Wait until the subscription's worker has let go of the slot."""
        deadline = SystemClock.monotonic() + PATIENCE_SECONDS
        while process := first_value(source, f"SELECT active_pid {self.slot_row} AND active"):
            if SystemClock.monotonic() > deadline:
                raise ImportStopped(
                    f"the slot {self.name} is still in use: run "
                    f"SELECT pg_terminate_backend({process}) at the source, then this command again"
                )
            time.sleep(POLL_SECONDS)

    def clear_source(self) -> bool:
        """Drop the slot and the publication. Returns whether there was either."""
        with connected(self.source) as source:
            self.wait_for_free_slot(source)
            slots = source.run(f"SELECT pg_drop_replication_slot(slot_name) {self.slot_row}")
            publications = source.run(f"SELECT 1 FROM pg_publication WHERE pubname = '{self.name}'")
            source.run(f"DROP PUBLICATION IF EXISTS {self.name}")
            return bool(slots.rows or publications.rows)

    # Here

    def subscribed_database(self) -> str:
        """Return the database that has the subscription: the final one, a staging one, or none."""
        with connected(self.cluster) as client:
            return first_value(
                client,
                "SELECT datname FROM pg_subscription JOIN pg_database d ON d.oid = subdbid "
                f"WHERE subname = '{self.name}'",
            )

    def end_with_node(self, target: SqlClient) -> None:
        """Keep a node that hangs from running a session's waiting statement when it wakes.

        The next attempt's DDL fences the node, which then closes the sessions with advisory locks.
        """
        target.run(f"SELECT pg_advisory_lock_shared({self._lock_key})")

    def resume(self) -> None:
        """Have the subscription apply changes."""
        with connected(self.target) as target:
            target.run(f"ALTER SUBSCRIPTION {self.name} ENABLE")

    def unsubscribe(self) -> bool:
        """Drop the subscription without asking the source. Returns whether there was one."""
        if database := self.subscribed_database():
            with connected(self.cluster._replace(database=database)) as client:
                client.run(f"ALTER SUBSCRIPTION {self.name} DISABLE")
                client.run(f"ALTER SUBSCRIPTION {self.name} SET (slot_name = NONE)")
                client.run(f"DROP SUBSCRIPTION {self.name}")
        return bool(database)
