"""Reads and patches objects of Kubernetes, with a pod's service account."""

from __future__ import annotations

import json
import os
import ssl
import urllib.request
from typing import TYPE_CHECKING, Any, Final, NamedTuple

from nodedb.cli.failure import CommandFailed

if TYPE_CHECKING:
    from pathlib import Path

_ANSWER_SECONDS: Final = 10


class KubernetesApi(NamedTuple):
    """An API server, and the directory of a service account.

    Requests raise OSError, or CommandFailed if there is no authority to verify the server by.
    """

    url: str
    account: Path

    @property
    def namespace(self) -> str:
        """The namespace of the pod."""
        return (self.account / "namespace").read_text().strip()

    def get(self, path: str) -> dict[str, Any]:
        """Return an object."""
        return self._request("GET", path, None)

    def patch(self, path: str, changes: dict[str, Any]) -> None:
        """Merge changes into an object."""
        self._request("PATCH", path, json.dumps(changes).encode())

    def _request(self, method: str, path: str, body: bytes | None) -> dict[str, Any]:
        authority = os.environ.get("API_SERVER_CA") or (self.account / "ca.crt").read_text()
        if not authority.strip():
            raise CommandFailed(
                "cannot verify the API server, because the service account's ca.crt is empty: "
                "give its authority as the chart's value apiServerCa"
            )
        context = ssl.create_default_context(cadata=authority)
        # Python 3.13 sets this flag, which refuses the authorities of older Kubernetes clusters.
        context.verify_flags &= ~ssl.VERIFY_X509_STRICT
        # The kubelet renews the token, so it is read for each request.
        headers = {
            "Authorization": f"Bearer {(self.account / 'token').read_text().strip()}",
            "Content-Type": "application/merge-patch+json",
        }
        request = urllib.request.Request(self.url + path, body, headers, method=method)  # noqa: S310
        return fetch_json(request, context)


def fetch_json(
    request: urllib.request.Request, context: ssl.SSLContext | None = None
) -> dict[str, Any]:
    """Ask a server inside Kubernetes, past any proxy. Raises OSError."""
    handlers = urllib.request.ProxyHandler({}), urllib.request.HTTPSHandler(context=context)
    with urllib.request.build_opener(*handlers).open(request, timeout=_ANSWER_SECONDS) as answer:
        return dict(json.load(answer))
