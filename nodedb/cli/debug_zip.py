"""``nodedb debug zip FILE``: collects diagnostics from all nodes of a cluster into one archive.

The archive serves to investigate a fault later, or elsewhere. No rows of the user's tables are in
it; texts of running statements are, unless they are left out. A node that does not answer costs its
own files only, and ``errors.txt`` says so.
"""

from __future__ import annotations

import json
import zipfile
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final

from nodedb.cli.address import OWN_PATH, SQL_URL_DEFAULT, add_url, parse_sql_url, url_of
from nodedb.cli.node import add_identity, identity
from nodedb.cli.private_file import open_private

if TYPE_CHECKING:
    import argparse

    from nodedb.cli.http_client import HttpCredentials
    from nodedb.cli.sql_client import SqlClient

_STATEMENTS: Final = {
    "nodes": "SHOW NODES",
    "cluster": "SHOW CLUSTER",
    "ranges": "SHOW RANGES",
    "migrations": "SHOW MIGRATIONS",
    "schema_version": "SHOW SCHEMA VERSION",
    "cluster_settings": "SELECT * FROM nodedb_internal.settings",
    "sessions": "SELECT * FROM pg_stat_activity",
    "locks": "SELECT * FROM pg_locks",
    "databases": "SELECT * FROM pg_stat_database",
    "settings": "SELECT name, setting, unit, source FROM pg_settings",
    "relations": "SELECT n.nspname, c.relname, c.relkind, c.reltuples FROM pg_class c"
    " JOIN pg_namespace n ON n.oid = c.relnamespace WHERE n.nspname NOT LIKE 'pg_%'",
}
_PATHS: Final = ("/cluster/status", "/cluster/info", "/health", "/health/ready", "/metrics")


def add_parser(actions: Any) -> None:
    """Add ``zip`` to the commands of ``debug``."""
    parser = actions.add_parser("zip", help="what the nodes of a running cluster say, in a file")
    parser.add_argument("file", metavar="FILE", help="the archive to write")
    parser.add_argument(
        "--without-statements", action="store_true", help="leave texts of statements out"
    )
    add_url(parser)
    add_identity(parser)
    parser.set_defaults(act=run)


def run(arguments: argparse.Namespace) -> int:
    """Ask all nodes and write the archive; the status is 0 even if some did not answer."""
    from nodedb.cli.sql_client import SqlClient  # noqa: PLC0415  needs pg8000

    client = SqlClient(parse_sql_url(url_of(arguments, SQL_URL_DEFAULT)), may_ask=True)
    client.run(OWN_PATH)
    errors: list[str] = []
    with (
        open_private(Path(arguments.file)) as file,
        zipfile.ZipFile(file, "w", zipfile.ZIP_DEFLATED) as archive,
    ):
        try:
            nodes = _write_tables(client, archive, arguments, errors)
        finally:
            client.close()
        for node in nodes:
            if node["http_address"]:
                _write_node(node, archive, identity(arguments), errors)
        archive.writestr("errors.txt", "".join(f"{line}\n" for line in errors))
        count = len(archive.namelist())
    print(f"{arguments.file}: {count} files of {len(nodes)} nodes, {len(errors)} without answer")
    return 0


def _write_tables(
    client: SqlClient, archive: zipfile.ZipFile, arguments: argparse.Namespace, errors: list[str]
) -> list[dict[str, str | None]]:
    """Write what SQL tells of the whole cluster; returns its nodes."""
    from nodedb.cli.sql_client import SqlFailed  # noqa: PLC0415

    nodes: list[dict[str, str | None]] = []
    for name, statement in _STATEMENTS.items():
        try:
            rows = client.run(statement).dicts()
        except SqlFailed as error:
            errors.append(f"{statement}: {error.sqlstate} {error.whole_message}")
            continue
        if name == "nodes":
            nodes = [row for row in rows if row["node_id"]]
        if arguments.without_statements:
            for row in rows:
                row.pop("query", None)
        archive.writestr(f"{name}.json", json.dumps(rows, indent=1))
    return nodes


def _write_node(
    node: dict[str, str | None], archive: zipfile.ZipFile, asker: HttpCredentials, errors: list[str]
) -> None:
    """Write what a node's HTTP port tells."""
    from nodedb.cli.http_client import Unreachable, ask  # noqa: PLC0415

    for path in _PATHS:
        try:
            answer = ask(f"http://{node['http_address']}", path, identity=asker)
        except Unreachable as error:
            errors.append(f"node {node['node_id']}: {error}")
            return
        name = f"node{node['node_id']}{path.replace('/', '_')}"
        if path == "/metrics":
            archive.writestr(f"{name}.txt", str(answer.body.get("error", "")))
        else:
            archive.writestr(f"{name}.json", json.dumps(answer.body, indent=1))
