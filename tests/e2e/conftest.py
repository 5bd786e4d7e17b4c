"""One server for each file, and a clean schema for each test."""

from collections.abc import Iterator
from pathlib import Path

import psycopg
import pytest

from tests.lib.node_process import NodeProcess, SqlServer, running
from tests.lib.servers import Serve

USERS_SCHEMAS = (
    "SELECT quote_ident(nspname) FROM pg_namespace"
    " WHERE nspname !~ '^pg_' AND nspname <> 'information_schema'"
)


def _server_scope(fixture_name: str, config: pytest.Config) -> str:
    """Which files a worker gets is a matter of timing, so none may find another's roles or settings.

    A cluster takes too long to start for that.
    """
    return "session" if config.option.cluster else "module"


@pytest.fixture(scope=_server_scope)
def shared_node(serve: Serve, tmp_path_factory: pytest.TempPathFactory) -> Iterator[SqlServer]:
    with serve(tmp_path_factory.mktemp("node"), "--set", "autovacuum=off") as node:
        yield node


def empty_schemas(server: SqlServer) -> None:
    """Leave the database ``nodedb`` with no schema but an empty public."""
    with server.connect() as connection:
        for (name,) in connection.execute(USERS_SCHEMAS).fetchall():
            connection.execute(f"DROP SCHEMA {name} CASCADE")
        connection.execute("CREATE SCHEMA public")


@pytest.fixture
def node(shared_node: SqlServer) -> Iterator[SqlServer]:
    """The shared node with no schema but an empty public; its connections are closed after."""
    empty_schemas(shared_node)
    yield shared_node
    shared_node.close_connections()


@pytest.fixture
def connection(node: SqlServer) -> Iterator[psycopg.Connection]:
    with node.connect() as connection:
        yield connection


@pytest.fixture
def standalone(store: Path) -> Iterator[NodeProcess]:
    """A node of the test's own, for what a cluster does otherwise."""
    with running(store) as node:
        yield node
        node.close_connections()
