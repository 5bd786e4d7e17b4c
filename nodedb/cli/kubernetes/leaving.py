"""The preStop hook, which keeps a pod that is scaled away running until it is decommissioned.

``kubectl scale`` stops all surplus pods at once, and two of them may be a group's majority. The
kubelet sends SIGTERM only when this hook has returned, so their nodes go on serving. Each hook runs
``nodedb node shrink``, which removes the nodes one at a time. If the cluster refuses, the hook
tries again until the size is corrected or the pod's grace period ends.

A pod that only restarts is not held up, nor is any pod when the whole cluster is stopped.
"""

from __future__ import annotations

import contextlib
import subprocess
import sys
import time
import urllib.error
import urllib.parse
from http import HTTPStatus
from typing import TYPE_CHECKING, Final

from nodedb.cli.address import OWN_PATH, parse_sql_url
from nodedb.cli.sql_client import ConnectionFailed, SqlClient, SqlFailed
from nodedb.server.node.departure import has_departed

if TYPE_CHECKING:
    from pathlib import Path

    from nodedb.cli.kubernetes.api import KubernetesApi

_TOPOLOGY: Final = "membership/topology.json"
"""A store without this file has not joined, and so has nothing to hand over."""
_POLL_SECONDS: Final = 2
_API_ATTEMPTS: Final = 10
_RESTART_SECONDS: Final = 90
"""The time that one pod is given to drain and to come back."""
_UNINSTALLED: Final = (HTTPStatus.UNAUTHORIZED, HTTPStatus.FORBIDDEN, HTTPStatus.NOT_FOUND)


def leave(api: KubernetesApi, pod: str, store: Path) -> None:
    """Return when the pod may stop."""
    name, _, suffix = pod.rpartition("-")
    ordinal = int(suffix)
    url = f"postgresql:///?store={urllib.parse.quote(str(store))}"
    size = smallest = _read_size(api, name, otherwise=0)
    if not 0 < size <= ordinal or not (store / _TOPOLOGY).exists():
        return
    while 0 < size <= ordinal and not has_departed(store):
        smallest = min(smallest, size)
        size = _shrink(api, name, size, store, url=url)
    if has_departed(store):
        return
    _recommission(url)
    if size:
        # Kubernetes cannot take a deletion back, so the pods that were held restart in turn.
        time.sleep((ordinal - smallest) * _RESTART_SECONDS)


def _shrink(api: KubernetesApi, name: str, size: int, store: Path, *, url: str) -> int:
    """Try until this node is out, the attempt fails or the size changes; returns the size then."""
    words = ["node", "shrink", f"--name={name}", f"--to={size}", f"--url={url}"]
    with subprocess.Popen([sys.executable, "-m", "nodedb", *words]) as command:  # noqa: S603
        try:
            while True:
                time.sleep(_POLL_SECONDS)
                wanted = _read_size(api, name, otherwise=size)
                if wanted != size or has_departed(store) or command.poll() is not None:
                    return wanted
        finally:
            command.kill()


def _read_size(api: KubernetesApi, name: str, *, otherwise: int) -> int:
    """Return the StatefulSet's replicas: 0 if it is gone, ``otherwise`` if the API is away."""
    path = f"/apis/apps/v1/namespaces/{api.namespace}/statefulsets/{name}/scale"
    for _ in range(_API_ATTEMPTS):
        try:
            return int(api.get(path)["spec"].get("replicas", 0))
        except OSError as error:
            if isinstance(error, urllib.error.HTTPError) and error.code in _UNINSTALLED:
                return 0
            print(f"cannot read the size of {name}: {error}", file=sys.stderr)
        time.sleep(_POLL_SECONDS)
    return otherwise


def _recommission(url: str) -> None:
    """Keep this node. That fails if it has just been removed; it then comes back as a new one."""
    with (
        contextlib.suppress(ConnectionFailed, SqlFailed),
        contextlib.closing(SqlClient(parse_sql_url(url))) as client,
    ):
        client.run(OWN_PATH)
        own = client.run("SELECT value FROM [SHOW CLUSTER] WHERE property = 'node_id'").rows[0][0]
        client.run(f"ALTER CLUSTER RECOMMISSION NODE {own}")
