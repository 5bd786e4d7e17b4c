"""Reads and patches objects of Kubernetes, with a pod's service account."""

from __future__ import annotations

import http.client
import json
import os
import ssl
import time
import urllib.error
import urllib.request
from typing import TYPE_CHECKING, Any, Final, NamedTuple

from nodedb.cli.failure import CommandFailed

if TYPE_CHECKING:
    from pathlib import Path

_ANSWER_SECONDS: Final = 10
_RETRY_SECONDS: Final = 2


class KubernetesApi(NamedTuple):
    """An API server, and the directory of a service account.

    Requests raise OSError, or CommandFailed if there is no authority to verify the server by.
    """

    url: str
    account: Path
    attempts: int = 15
    """A Job that failed at one lost request could not record that its restore is done."""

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
        for _ in range(self.attempts - 1):
            try:
                return self._attempt(method, path, body)
            except OSError as error:
                # A token may be refused while it is renewed, and a new role until it is known.
                if status_of(error) and not (is_busy(error) or is_refusal(error)):
                    raise
            time.sleep(_RETRY_SECONDS)
        return self._attempt(method, path, body)

    def _attempt(self, method: str, path: str, body: bytes | None) -> dict[str, Any]:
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


def status_of(error: Exception) -> int:
    """Return the HTTP status of a failed request, or 0 if it got no answer."""
    return error.code if isinstance(error, urllib.error.HTTPError) else 0


def is_busy(error: Exception) -> bool:
    """Tell whether the server has asked for another attempt."""
    return status_of(error) in {408, 429} or status_of(error) >= 500


def is_refusal(error: Exception) -> bool:
    """Tell whether the server has rejected the service account."""
    return status_of(error) in {401, 403}


def fetch_json(
    request: urllib.request.Request, context: ssl.SSLContext | None = None
) -> dict[str, Any]:
    """Ask a server inside Kubernetes, past any proxy. Raises OSError."""
    handlers = urllib.request.ProxyHandler({}), urllib.request.HTTPSHandler(context=context)
    opener = urllib.request.build_opener(*handlers)
    try:
        with opener.open(request, timeout=_ANSWER_SECONDS) as answer:
            return dict(json.load(answer))
    except (http.client.HTTPException, ValueError, TypeError) as error:
        raise OSError(f"the answer is cut, or is no JSON object: {error}") from error
