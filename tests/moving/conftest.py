"""One node for all imports, and servers to import from."""

import itertools
from collections.abc import Iterator

import pytest

from tests.lib.node_process import NodeProcess
from tests.lib.servers import Serve
from tests.moving.importing import Importer
from tests.moving.mysql_server import MysqlServer, mysql_server

_NUMBERS = itertools.count()


@pytest.fixture(scope="session")
def import_node(serve: Serve, tmp_path_factory: pytest.TempPathFactory) -> Iterator[NodeProcess]:
    with serve(tmp_path_factory.mktemp("moving"), "--set", "autovacuum=off") as node:
        yield node


@pytest.fixture
def importer(import_node, tmp_path, capsys) -> Iterator[Importer]:
    yield Importer(import_node, f"moved_{next(_NUMBERS)}", tmp_path, capsys)
    import_node.close_connections()


@pytest.fixture(scope="session", params=["mariadb", pytest.param("mysql", marks=pytest.mark.slow)])
def source_server(request, tmp_path_factory) -> Iterator[MysqlServer]:
    with mysql_server(request.param, tmp_path_factory.mktemp(request.param)) as server:
        yield server
