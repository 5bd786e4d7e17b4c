"""The console's files, as the package brings them: read once, when first asked for."""

from __future__ import annotations

import functools
import hashlib
from importlib import resources
from typing import Final, NamedTuple

PAGES: Final = (
    *("overview", "alerts", "events", "history", "nodes", "groups"),
    *("sessions", "locks", "keys", "tenants", "statements", "slow", "query"),
    *("databases", "tables", "indexes", "backups", "jobs", "settings", "join"),
)
"""Below ``/console/``; one document shows them all."""
_TYPES: Final = {
    "css": "text/css",
    "html": "text/html",
    "js": "text/javascript",
    "svg": "image/svg+xml",
}


DOCUMENT: Final = "index.html"


class File(NamedTuple):
    """What is sent for a path."""

    content_type: str
    body: bytes


class Files(NamedTuple):
    """All files by name, and their digest, which is part of their paths: browsers may keep them."""

    digest: str
    by_name: dict[str, File]


@functools.cache
def files() -> Files:
    """Return the files. The document names the others with the digest in their paths."""
    found: dict[str, File] = {}
    folder = resources.files("nodedb.server.console").joinpath("static")
    for path, place in (("", folder), ("pages/", folder.joinpath("pages"))):
        for entry in sorted(place.iterdir(), key=lambda entry: entry.name):
            content_type = _TYPES.get(entry.name.rpartition(".")[2])
            if content_type is not None:
                found[path + entry.name] = File(content_type, entry.read_bytes())
    digest = hashlib.sha256(b"".join(file.body for file in found.values())).hexdigest()[:16]
    document = found[DOCUMENT]
    body = document.body.replace(b"/console/static/", b"/console/static/%s/" % digest.encode())
    found[DOCUMENT] = document._replace(body=body)
    return Files(digest, found)
