"""Tells a stopping pod how many pods its StatefulSet is to have, also while requests fail.

A failed request does not show that the pod may stop. But an uninstall deletes the service account,
so that the API server answers 401 for good, just as it does for a while when it cannot check
tokens. The first three pods tell these cases apart: they stay when the cluster shrinks, and go
when it is stopped.
"""

from __future__ import annotations

import socket
import sys
from http import HTTPStatus
from typing import TYPE_CHECKING, Final, Literal

from nodedb.cli.failure import CommandFailed
from nodedb.cli.kubernetes.api import is_busy, is_refusal, status_of

if TYPE_CHECKING:
    from nodedb.cli.kubernetes.api import KubernetesApi

_REPLICAS_MIN: Final = 3
_FAILURES_MIN: Final = 5
"""So many requests in a row must fail in the same way before anything is concluded."""
_CONNECT_SECONDS: Final = 2


class WantedSize:
    """Follows the size for one pod. ``first_pods`` are the addresses of the first three."""

    def __init__(self, api: KubernetesApi, name: str, ordinal: int, first_pods: list[str]) -> None:
        self._api = api._replace(attempts=1)
        self._path = f"/apis/apps/v1/namespaces/{api.namespace}/statefulsets/{name}/scale"
        self._witnesses = first_pods[:ordinal]
        # The cluster cannot shrink by such a pod, so a broken API need not hold up its restart.
        self._assumes_restart = ordinal < _REPLICAS_MIN
        self._refused_count = self._unanswered_count = 0

    def ask(self) -> int | None:
        """Return the size, 0 if the cluster is being stopped, or None if that is not known.

        Raises CommandFailed if the pod is to stop without knowing.
        """
        try:
            size = int(self._api.get(self._path)["spec"].get("replicas", 0))
        except (OSError, KeyError, CommandFailed) as error:
            print(f"cannot read {self._path}: {error}", file=sys.stderr)
            return 0 if self._is_stopped(error) else None
        self._assumes_restart = False
        self._refused_count = self._unanswered_count = 0
        return size

    def _is_stopped(self, error: Exception) -> bool:
        is_unanswered = not is_refusal(error) and not is_busy(error)
        self._refused_count = self._refused_count + 1 if is_refusal(error) else 0
        self._unanswered_count = self._unanswered_count + 1 if is_unanswered else 0
        if status_of(error) == HTTPStatus.NOT_FOUND:
            return True
        if self._refused_count >= _FAILURES_MIN:
            return self._assumes_restart or "running" not in map(_state_of, self._witnesses)
        if self._unanswered_count < _FAILURES_MIN:
            return False
        if self._assumes_restart:
            raise CommandFailed(f"assuming a restart, because the size is not known: {error}")
        return set(map(_state_of, self._witnesses)) == {"gone"}


def _state_of(address: str) -> Literal["running", "gone", "unknown"]:
    """Probe a pod. A timeout or a failing name server says nothing about it."""
    host, _, port = address.rpartition(":")
    try:
        socket.create_connection((host, int(port)), _CONNECT_SECONDS).close()
    except socket.gaierror as error:
        return "gone" if error.errno == socket.EAI_NONAME else "unknown"
    except OSError as error:
        return "gone" if isinstance(error, ConnectionRefusedError) else "unknown"
    return "running"
