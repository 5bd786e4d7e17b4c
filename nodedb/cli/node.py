"""``nodedb node``: status, info, ready, drain, restart-order, and nodes that go for good."""

from __future__ import annotations

import contextlib
import json
import os
import time
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final

from nodedb.cli.address import (
    HTTP_URL_DEFAULT,
    OWN_PATH,
    SQL_URL_DEFAULT,
    add_url,
    is_http,
    local_http_url,
    parse_sql_url,
    url_of,
)
from nodedb.cli.failure import CommandFailed

if TYPE_CHECKING:
    import argparse
    from collections.abc import Callable, Iterator

    from nodedb.cli.address import SqlTarget
    from nodedb.cli.http_client import HttpCredentials
    from nodedb.cli.sql_client import SqlClient

_POLL_SECONDS: Final = 0.1
_WAIT_SECONDS_DEFAULT: Final = 300.0
_STATEMENTS: Final = {
    "nodes": "SHOW NODES",
    "groups": "SHOW RAFT GROUPS",
    "peers": "SHOW PEER HEALTH",
    "cluster": "SHOW CLUSTER",
}
_HASHES_QUERY: Final = (
    "SELECT node_id, value FROM nodedb_internal.node_settings WHERE name = 'secret_hash'"
)


def add_parser(commands: Any) -> None:
    """Add ``node`` and its commands."""
    node = commands.add_parser("node", help="status, info, drain and loss of nodes")
    actions = node.add_subparsers(dest="action", required=True)
    status = actions.add_parser("status", help="the cluster's nodes, groups and peers")
    add_url(status, what="postgresql://... of any node, or http://... of one")
    _add_format(status)
    add_identity(status)
    status.set_defaults(act=_status)
    info = actions.add_parser("info", help="a node's id, addresses, cluster, hash of the secret")
    add_url(info, what="http://... or postgresql://... of the node")
    info.add_argument("--store", metavar="DIR", help="read a store on this machine instead")
    info.add_argument("--cluster-secret-file", metavar="FILE", help="hash this secret (--store)")
    _add_format(info)
    add_identity(info)
    info.set_defaults(act=_info)
    ready = actions.add_parser("ready", help="exit status 0 if a node is ready, for health checks")
    add_url(ready, what="http://... of the node")
    ready.add_argument("--local", action="store_true", help="the node on this machine")
    ready.add_argument("--wait", action="store_true", help="until it is, as after its start")
    _add_timeout(ready)
    ready.set_defaults(act=_ready)
    drain = actions.add_parser("drain", help="take a node out of service in order, and stop it")
    add_url(drain, what="http://... of the node")
    drain.add_argument("--local", action="store_true", help="the node on this machine")
    _add_timeout(drain)
    add_identity(drain)
    drain.set_defaults(act=_drain)
    decommission = actions.add_parser("decommission", help="take a node out of the cluster")
    add_url(decommission, what="postgresql://... of any node")
    decommission.add_argument("node_id", type=int, metavar="N", help="its id (node status)")
    decommission.add_argument(
        "--dry-run", action="store_true", help="only say whether it can go, and what would stop it"
    )
    decommission.add_argument("--wait", action="store_true", help="until others have all it had")
    _add_timeout(decommission)
    decommission.set_defaults(act=_decommission)
    shrink = actions.add_parser("shrink", help="decommission numbered hosts, one at a time")
    add_url(shrink, what="postgresql://... of a node that stays, or of a load balancer")
    shrink.add_argument("--name", required=True, help="the hosts are NAME-0, NAME-1 and so on")
    shrink.add_argument("--to", required=True, type=int, metavar="N", help="keep the first N")
    _add_timeout(shrink)
    shrink.set_defaults(act=_shrink)
    recommission = actions.add_parser(
        "recommission", help="keep a node whose decommission has not ended"
    )
    add_url(recommission, what="postgresql://... of any node")
    recommission.add_argument("node_id", type=int, metavar="N", help="its id (node status)")
    recommission.set_defaults(act=_recommission)
    order = actions.add_parser(
        "restart-order", help="in which order to restart the nodes, one after the other"
    )
    add_url(order, what="postgresql://... of any node")
    _add_format(order)
    order.set_defaults(act=_restart_order)
    forget = actions.add_parser("forget", help="go on without a node that is lost for good")
    add_url(forget, what="postgresql://... of another node")
    forget.add_argument("node_id", type=int, metavar="N", help="its id (node status)")
    forget.set_defaults(act=_forget)


def run(arguments: argparse.Namespace) -> int:
    """Carry out one of the commands; returns the exit status."""
    status: int = arguments.act(arguments)
    return status


def _add_timeout(parser: argparse.ArgumentParser) -> None:
    parser.add_argument(
        "--timeout",
        type=float,
        default=_WAIT_SECONDS_DEFAULT,
        metavar="SECONDS",
        help="wait so long",
    )


def _add_format(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--format", choices=("table", "json"), default="table")


def add_identity(parser: argparse.ArgumentParser) -> None:
    """Add what other accounts than the node's show: ``--admin-token-file`` or ``--user``."""
    parser.add_argument(
        "--admin-token-file",
        metavar="FILE",
        help="the setting http_admin_token, for nodes of other accounts and machines"
        " (or NODEDB_HTTP_ADMIN_TOKEN)",
    )
    parser.add_argument(
        "--user",
        metavar="NAME",
        help="a superuser instead; the password is asked for (or PGPASSWORD)",
    )


def admin_token(arguments: argparse.Namespace) -> str:
    """Return the token to show to nodes elsewhere; "" for none. Raises OSError."""
    if arguments.admin_token_file:
        return Path(arguments.admin_token_file).read_text(encoding="utf-8").strip()
    return os.environ.get("NODEDB_HTTP_ADMIN_TOKEN", "")


def identity(arguments: argparse.Namespace) -> HttpCredentials:
    """Return the credentials for a node's HTTP port. Raises OSError."""
    from nodedb.cli.http_client import HttpCredentials  # noqa: PLC0415  only commands over HTTP

    return HttpCredentials(admin_token(arguments), arguments.user or "")


# Status


def _status(arguments: argparse.Namespace) -> int:
    """Print nodes, groups and peers."""
    url = url_of(arguments, SQL_URL_DEFAULT)
    is_by_http = is_http(url)
    status = _http_get(arguments, url, "/cluster/status") if is_by_http else _sql_status(url)
    if arguments.format == "json":
        print(json.dumps(status, indent=2))
    else:
        print(_as_tables(status), end="")
    return 0


def _sql_status(url: str, *, with_secret_hash: bool = False) -> dict[str, Any]:
    from nodedb.cli.sql_client import SqlClient, SqlFailed  # noqa: PLC0415  needs pg8000

    client = SqlClient(parse_sql_url(url), may_ask=True)
    status: dict[str, Any] = {}
    try:
        client.run(OWN_PATH)
        for name, statement in _STATEMENTS.items():
            try:
                rows = client.run(statement).dicts()
            except SqlFailed as error:
                if error.sqlstate not in {"0A000", "42704"}:
                    raise
                continue  # a node of an older version does not know it
            status[name] = _properties(rows) or rows
        if with_secret_hash:
            status["secret_hash"] = _secret_hash(client, status.get("cluster", {}).get("node_id"))
    finally:
        client.close()
    return status


def _secret_hash(client: SqlClient, node_id: str | None) -> str | None:
    """Return "" for a node without a secret; None if it does not tell."""
    from nodedb.cli.sql_client import SqlFailed  # noqa: PLC0415  needs pg8000

    try:
        rows = client.run(_HASHES_QUERY).rows
    except SqlFailed as error:
        if error.sqlstate != "42P01":
            raise
        return None  # An earlier release.
    # A further process has an id of its own, and the secret of all.
    return next((value for each, value in rows if each == node_id), rows[0][1] if rows else None)


def _properties(rows: list[dict[str, Any]]) -> dict[str, Any]:
    """Turn rows of (property, value) into a mapping; others give nothing."""
    if not rows or set(rows[0]) != {"property", "value"}:
        return {}
    return {row["property"]: row["value"] for row in rows}


def _http_get(arguments: argparse.Namespace, url: str, path: str) -> dict[str, Any]:
    from nodedb.cli.http_client import ask  # noqa: PLC0415  only this command

    answer = ask(url, path, identity=identity(arguments))
    if answer.status != 200:
        raise CommandFailed(f"{url} answered {answer.status}: {_sentence(answer.body)}")
    return answer.body


def _sentence(body: dict[str, Any]) -> str:
    return str(body.get("error") or body.get("status") or body)


def _as_tables(status: dict[str, Any]) -> str:
    from nodedb.cli.table import aligned  # noqa: PLC0415  only this command

    out = []
    for name, value in status.items():
        rows = value if isinstance(value, list) else [value] if isinstance(value, dict) else None
        if not rows:
            if rows is None:
                out.append(f"{name}: {_cell(value)}\n")
            continue
        names = list(rows[0])
        cells = [[_cell(row.get(column)) for column in names] for row in rows]
        right = [_is_number(rows, column) for column in names]
        out.append(f"{name}\n{aligned(names, cells, right)}")
    return "".join(out)


def _is_number(rows: list[dict[str, Any]], column: str) -> bool:
    texts = [_cell(row.get(column)) for row in rows]
    return any(texts) and all(not text or text.replace(".", "", 1).isdigit() for text in texts)


def _cell(value: object) -> str:
    if value is None:
        return ""
    if isinstance(value, bool):
        return "yes" if value else "no"
    if isinstance(value, (list, tuple)):
        return ", ".join(_cell(item) for item in value)
    if isinstance(value, dict):
        return ", ".join(f"{key}: {_cell(item)}" for key, item in value.items())
    return str(value)


# Info


def _info(arguments: argparse.Namespace) -> int:
    """Print what an operator needs to let another node join this one's cluster."""
    if arguments.store:
        info = _store_info(Path(arguments.store), arguments.cluster_secret_file)
    else:
        url = url_of(arguments, HTTP_URL_DEFAULT)
        is_by_http = is_http(url)
        info = _http_get(arguments, url, "/cluster/info") if is_by_http else _sql_info(url)
    if arguments.format == "json":
        print(json.dumps(info, indent=2))
        return 0
    from nodedb.cli.visible import visible  # noqa: PLC0415  only this command

    width = max(len(name) for name in info)
    for name, value in info.items():
        print(f"{name:<{width}}  {visible(_cell(value)) or '-'}")
    return 0


def _sql_info(url: str) -> dict[str, Any]:
    status = _sql_status(url, with_secret_hash=True)
    cluster = status.get("cluster", {})
    node_id = cluster.get("node_id")
    own: dict[str, Any] = next(
        (node for node in status.get("nodes", []) if node["node_id"] == node_id), {}
    )
    info: dict[str, Any] = cluster | own
    return info | {"secret_hash": status["secret_hash"]}


def _store_info(store: Path, secret_file: str | None) -> dict[str, Any]:
    from nodedb.storage.files.small_files import read_small_file  # noqa: PLC0415  only here

    path = store / "manifest.json"
    data = read_small_file(path)
    try:
        manifest = None if data is None else json.loads(data)
    except ValueError as error:
        raise CommandFailed(f"{path}: {error}") from None
    if not isinstance(manifest, dict):
        raise CommandFailed(f"{path}: no store of a node")
    info = {name: value for name, value in manifest.items() if name != "engine"}
    if secret_file is not None:
        from cluster.membership.info import secret_hash  # noqa: PLC0415  only here

        info["secret_hash"] = secret_hash(Path(secret_file).read_bytes().strip())
    return info


# Ready and drain


def _ready(arguments: argparse.Namespace) -> int:
    """Ask whether the node is ready; status 1 and the reasons if it is not."""
    url = _node_url(arguments)
    patience = arguments.timeout if arguments.wait else 0.0
    deadline = time.monotonic() + patience  # noqa: TID251  the operator's wait
    while reason := _why_not_ready(url):
        if time.monotonic() >= deadline:  # noqa: TID251  the operator's wait
            raise CommandFailed(reason)
        time.sleep(_POLL_SECONDS)
    return 0


def _why_not_ready(url: str) -> str:
    """Return a sentence for the operator, or "" if the node is ready."""
    from nodedb.cli.http_client import Unreachable, ask  # noqa: PLC0415  only commands over HTTP

    try:
        answer = ask(url, "/health/ready")
    except Unreachable as error:
        return str(error)
    if answer.status == 200:
        return ""
    reasons = answer.body.get("reasons") or [_sentence(answer.body)]
    return f"{url} is not ready: {'; '.join(map(str, reasons))}"


def _drain(arguments: argparse.Namespace) -> int:
    """Begin a node's drain and wait until it is drained. Status 1 if that takes too long."""
    from nodedb.cli.http_client import Unreachable, ask  # noqa: PLC0415  only this command

    url = _node_url(arguments)
    asker = identity(arguments)
    answer = ask(url, "/health/drain", method="POST", identity=asker)
    if answer.status != 200:
        raise CommandFailed(f"{url} answered {answer.status}: {_sentence(answer.body)}")
    deadline = time.monotonic() + arguments.timeout  # noqa: TID251  the operator's wait

    def progress() -> dict[str, Any] | None:
        try:
            return ask(url, "/health/drain", identity=asker).body
        except Unreachable:
            return None  # it has stopped: that is the end of a drain

    body = _wait_drained(progress, deadline, lambda phase: print(f"{url}: {phase}", flush=True))
    if body is not None:
        shown = f"{body.get('status')}, {body.get('connections')} connections"
        raise CommandFailed(f"{url} is not drained after {arguments.timeout:g} s ({shown})")
    print(f"{url}: drained")
    return 0


def _node_url(arguments: argparse.Namespace) -> str:
    if arguments.local:
        if arguments.url:
            raise CommandFailed("give --local or --url, not both")
        return local_http_url(os.environ)
    url = arguments.url or os.environ.get("NODEDB_URL", "")
    if not is_http(url):
        raise CommandFailed("say which node: --local, or --url http://HOST:PORT of it")
    return str(url)


def _wait_drained(
    progress: Callable[[], dict[str, Any] | None], deadline: float, show: Callable[[str], None]
) -> dict[str, Any] | None:
    """Wait; returns the last progress if the deadline has passed, None when it is drained."""
    phase = ""
    while (body := progress()) is not None and body.get("status") != "drained":
        if body.get("status") != phase:
            phase = str(body.get("status"))
            show(phase)
        if time.monotonic() >= deadline:  # noqa: TID251  the operator's wait
            return body
        time.sleep(_POLL_SECONDS)
    return None


# Nodes that go


def _target_for_node(arguments: argparse.Namespace) -> SqlTarget:
    if arguments.node_id < 1:
        raise CommandFailed("a node id is above 0")
    return parse_sql_url(url_of(arguments, SQL_URL_DEFAULT))


@contextlib.contextmanager
def _client_for_node(arguments: argparse.Namespace) -> Iterator[SqlClient]:
    """Connect, to say something about node ``arguments.node_id``."""
    from nodedb.cli.sql_client import SqlClient  # noqa: PLC0415  needs pg8000

    client = SqlClient(_target_for_node(arguments), may_ask=True)
    try:
        client.run(OWN_PATH)
        yield client
    finally:
        client.close()


def _decommission(arguments: argparse.Namespace) -> int:
    """Have a node's replicas moved to others, after which it stops; may be repeated."""
    from nodedb.cli.decommission import decommission  # noqa: PLC0415  only this command

    node_id = arguments.node_id
    if arguments.wait and not arguments.dry_run:
        decommission(_target_for_node(arguments), node_id, arguments.timeout)
        return 0
    with _client_for_node(arguments) as client:
        if arguments.dry_run:
            client.run(f"ALTER CLUSTER DECOMMISSION NODE {node_id} DRY RUN")
            print(f"node {node_id} can go")
            return 0
        if _state_of(client, node_id) != "decommissioned":
            client.run(f"ALTER CLUSTER DECOMMISSION NODE {node_id}")
    print(f"node {node_id} gives up its replicas; SHOW NODES says when it has none left")
    return 0


def _shrink(arguments: argparse.Namespace) -> int:
    """Decommission the nodes that a smaller StatefulSet lacks; may be repeated."""
    from nodedb.cli.decommission import shrink  # noqa: PLC0415  only this command

    target = parse_sql_url(url_of(arguments, SQL_URL_DEFAULT))
    shrink(target, arguments.name, arguments.to, arguments.timeout)
    return 0


def _state_of(client: SqlClient, node_id: int) -> str:
    result = client.run(f"SELECT state FROM [SHOW NODES] WHERE node_id = {node_id}")
    return str(result.rows[0][0]) if result.rows else ""


def _recommission(arguments: argparse.Namespace) -> int:
    """Keep a node that was to go."""
    with _client_for_node(arguments) as client:
        client.run(f"ALTER CLUSTER RECOMMISSION NODE {arguments.node_id}")
    print(f"node {arguments.node_id} stays")
    return 0


def _restart_order(arguments: argparse.Namespace) -> int:
    """Print the nodes, those that lead least first; status 1 while one is missing.

    Each restart of a leader is a hand-over, and the node that leads last should be last: so each
    lead moves once or twice, not with every node.
    """
    status = _sql_status(url_of(arguments, SQL_URL_DEFAULT))
    members = {
        int(node["node_id"]): node
        for node in status["nodes"]
        if node["node_id"] and node["state"] != "decommissioned"
    }
    leads: dict[int, list[int]] = {node_id: [] for node_id in members}
    for group in status["groups"]:
        leads.setdefault(int(group["leader_id"]), []).append(int(group["group_id"]))
    rows = [
        {
            "node_id": node_id,
            "address": members[node_id]["address"],
            "http_address": members[node_id]["http_address"],
            "leads": leads[node_id],
        }
        for node_id in sorted(members, key=lambda each: (0 in leads[each], len(leads[each]), each))
    ]
    print(
        json.dumps(rows, indent=2)
        if arguments.format == "json"
        else _as_tables({"restart, and wait for node ready, one after the other": rows}),
        end="\n" if arguments.format == "json" else "",
    )
    missing = [
        f"node {node_id} is {node['liveness']}"
        for node_id, node in members.items()
        if node["liveness"] not in ("alive", "", None)
    ]
    if missing:
        raise CommandFailed(f"not now: {', '.join(missing)}")
    return 0


def _forget(arguments: argparse.Namespace) -> int:
    """Have a dead node taken out of its groups and of the cluster; may be repeated."""
    with _client_for_node(arguments) as client:
        client.run(f"ALTER CLUSTER FORGET NODE {arguments.node_id}")
    print(f"node {arguments.node_id} is forgotten; its machine may join as a new node")
    return 0
