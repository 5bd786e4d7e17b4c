"""Finds what would stop a move, before the move has changed or copied anything."""

from __future__ import annotations

import contextlib
from typing import TYPE_CHECKING, Final

from nodedb.cli.importer.findings import ImportStopped
from nodedb.cli.importer.follow import catalog
from nodedb.cli.importer.follow.catalog import relations_where, some_of
from nodedb.cli.importer.follow.connections import (
    connected,
    connection_string,
    first_value,
    is_nodedb,
    warn,
)
from nodedb.cli.sql_client import ConnectionFailed, SqlFailed
from sql.ast.deparse_names import quote_literal, quoted_name

if TYPE_CHECKING:
    from collections.abc import Iterator

    from nodedb.cli.address import SqlTarget
    from nodedb.cli.importer.follow.move import DatabaseMove
    from nodedb.cli.sql_client import SqlClient

KEYLESS: Final = f"{catalog.PUBLISHABLE} AND {catalog.HAS_NO_IDENTITY}"


def check_source(move: DatabaseMove, *, may_set_identity: bool) -> None:
    """Raise ImportStopped with all that the source lacks, or say what will lengthen the switch."""
    with connected(move.source) as source:
        if int(first_value(source, "SHOW server_version_num")) < 130000:
            raise ImportStopped("--follow needs PostgreSQL 13 or later: import without it")
        problems = [*_server_problems(move, source), *_privilege_problems(move, source)]
        if not may_set_identity and (keyless := relations_where(source, KEYLESS)):
            problems.append(
                "these tables have no replica identity, so the source would refuse to update or "
                f"delete their rows once they are published: {some_of(keyless)}. "
                "Add primary keys, or give --identity-full"
            )
        if problems:
            raise ImportStopped("\n  ".join(["the source cannot be followed yet:", *problems]))
        unfollowed = relations_where(source, f"{catalog.TABLES} AND NOT ({catalog.PUBLISHABLE})")
        if first_value(source, "SELECT 1 FROM pg_largeobject_metadata LIMIT 1"):
            unfollowed.insert(0, "large objects")
    if unfollowed:
        warn(
            f"the source cannot send the changes of {some_of(unfollowed)}. "
            "--finish reads them again while writes are stopped"
        )


def _server_problems(move: DatabaseMove, source: SqlClient) -> Iterator[str]:
    if first_value(source, "SELECT pg_is_in_recovery()") == "t":
        yield "it is a standby: give the URL of its primary"
    if (level := first_value(source, "SHOW wal_level")) != "logical":
        yield f"wal_level is {level}: run ALTER SYSTEM SET wal_level = logical, and restart it"
    needed = (1 if is_nodedb(source) else 2) + len(
        source.run(f"SELECT 1 FROM pg_replication_slots WHERE slot_name !~ '^{move.name}'").rows
    )
    if int(first_value(source, "SHOW max_replication_slots")) < needed:
        yield f"too few replication slots are free: raise max_replication_slots to {needed}"


def _privilege_problems(move: DatabaseMove, source: SqlClient) -> Iterator[str]:
    role, database = quoted_name(move.source.user), quoted_name(move.source.database)
    try:  # Hosted services grant this in their own ways, so the role's attributes do not tell.
        with connected(move.source, replication="database"):
            pass
    except SqlFailed as error:
        advice = f". Run ALTER ROLE {role} REPLICATION" if error.sqlstate == "42501" else ""
        yield f"it refuses a replication connection: {error.whole_message}{advice}"
    if first_value(source, "SELECT has_database_privilege(current_database(), 'CREATE')") != "t":
        yield f"a publication needs GRANT CREATE ON DATABASE {database} TO {role}"
    if others := relations_where(
        source, f"{catalog.PUBLISHABLE} AND NOT pg_has_role(relowner, 'USAGE')"
    ):
        yield f"only the owner may publish {some_of(others)}: grant the owner's role to {role}"


def check_cluster(move: DatabaseMove, source_for_nodes: SqlTarget) -> None:
    """Have each node of the URL subscribe to the source and roll back. Raises ImportStopped."""
    with connected(move.cluster) as client:
        if first_value(client, "SHOW is_superuser") != "on":
            raise ImportStopped("a move needs a superuser of nodedb: name one in --url")
        name = quote_literal(move.database)
        if first_value(client, f"SELECT 1 FROM pg_database WHERE datname = {name}"):
            raise ImportStopped(
                f'database "{move.database}" exists and does not follow this source: '
                "name a new one by --database"
            )
    for host, port in move.cluster.hosts:
        node = move.cluster._replace(hosts=((host, port),))
        with contextlib.suppress(ConnectionFailed), connected(node) as client:
            client.run("BEGIN")
            try:
                client.run(subscription_statement(f"{move.name}_probe", source_for_nodes))
            except SqlFailed as error:
                if not error.sqlstate.startswith(("08", "42601")):
                    raise
                raise ImportStopped(
                    f"the node at {host}:{port} cannot reach the source: {error.whole_message}. "
                    "Give the URL that works from the nodes by --source-for-nodes"
                ) from None
            client.run("ROLLBACK")


def subscription_statement(name: str, source_for_nodes: SqlTarget) -> str:
    """Return the statement that creates a disabled subscription to the publication of its name."""
    return (
        f"CREATE SUBSCRIPTION {name} "
        f"CONNECTION {quote_literal(connection_string(source_for_nodes))} PUBLICATION {name} "
        "WITH (create_slot = false, copy_data = false, enabled = false)"
    )
