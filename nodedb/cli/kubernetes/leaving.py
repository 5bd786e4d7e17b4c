"""The preStop hook, which keeps a pod that is scaled away running until it is decommissioned.

``kubectl scale`` stops all surplus pods at once, and two of them may be a group's majority. The
kubelet sends SIGTERM only when this hook has returned, so their nodes go on serving. Each hook runs
``nodedb node shrink``, which removes the nodes one at a time. If the cluster refuses, the hook
tries again until the size is corrected or the pod's grace period ends.

A pod that only restarts is not held up, nor is any pod when the whole cluster is stopped.
A pod that cannot tell keeps running, and decommissions nothing (``wanted_size``).
"""

from __future__ import annotations

import contextlib
import subprocess
import sys
import time
import urllib.parse
from typing import TYPE_CHECKING, Final

from nodedb.cli.address import OWN_PATH, parse_sql_url
from nodedb.cli.kubernetes.wanted_size import WantedSize
from nodedb.cli.sql_client import ConnectionFailed, SqlClient, SqlFailed
from nodedb.server.node.departure import has_departed

if TYPE_CHECKING:
    from pathlib import Path

    from nodedb.cli.kubernetes.api import KubernetesApi

_TOPOLOGY: Final = "membership/topology.json"
"""A store without this file has not joined, and so has nothing to hand over."""
_POLL_SECONDS: Final = 2
_RESTART_SECONDS: Final = 90
"""The time that one pod is given to drain and to come back."""


def leave(api: KubernetesApi, pod: str, store: Path, first_pods: list[str]) -> None:
    """Return when the pod may stop."""
    name, _, suffix = pod.rpartition("-")
    ordinal = int(suffix)
    url = f"postgresql:///?store={urllib.parse.quote(str(store))}"
    if not ordinal:  # No size above 0 removes the first pod.
        return
    wanted = WantedSize(api, name, ordinal, first_pods)
    while (size := wanted.ask()) is None and _is_member(store):
        time.sleep(_POLL_SECONDS)
    if not size or size > ordinal or not _is_member(store):
        return
    smallest = size
    while 0 < size <= ordinal and not has_departed(store):
        smallest = min(smallest, size)
        size = _shrink(wanted, name, size, store, url=url)
    if has_departed(store):
        return
    _recommission(url)
    if size:
        # Kubernetes cannot take a deletion back, so the pods that were held restart in turn.
        time.sleep((ordinal - smallest) * _RESTART_SECONDS)


def _is_member(store: Path) -> bool:
    return (store / _TOPOLOGY).exists() and not has_departed(store)


def _shrink(wanted: WantedSize, name: str, size: int, store: Path, *, url: str) -> int:
    """Try until this node is out, the attempt fails or the size changes; returns the size then."""
    words = ["node", "shrink", f"--name={name}", f"--to={size}", f"--url={url}"]
    with subprocess.Popen([sys.executable, "-m", "nodedb", *words]) as command:  # noqa: S603
        try:
            while True:
                time.sleep(_POLL_SECONDS)
                if (now := wanted.ask()) is not None and now != size:
                    return now
                # Another attempt begins only with a size that has just been confirmed.
                if has_departed(store) or (now and command.poll() is not None):
                    return size
        finally:
            command.kill()


def _recommission(url: str) -> None:
    """Keep this node. That fails if it has just been removed; it then comes back as a new one."""
    with (
        contextlib.suppress(ConnectionFailed, SqlFailed),
        contextlib.closing(SqlClient(parse_sql_url(url))) as client,
    ):
        client.run(OWN_PATH)
        own = client.run("SELECT value FROM [SHOW CLUSTER] WHERE property = 'node_id'").rows[0][0]
        client.run(f"ALTER CLUSTER RECOMMISSION NODE {own}")
