"""Loads the console's pages as a browser would, without running their scripts."""

import re
import urllib.error
import urllib.request
from urllib.parse import urljoin

from nodedb.server.console.files import PAGES

_LINKED = re.compile(r'(?:href|src)="(/console/static/[^"]+)"')
_IMPORTED = re.compile(r'(?:\bfrom |\bimport\(?\s*)"(\.[^"]+)"')


def unserved(http_url: str) -> dict[str, int]:
    """Return the status of each page, and of each file that a page needs, that is not served."""
    failed: dict[str, int] = {}
    seen: set[str] = set()

    def load(url: str) -> str:
        if url in seen:
            return ""
        seen.add(url)
        try:
            with urllib.request.urlopen(url, timeout=30) as answer:
                text = answer.read().decode()
        except urllib.error.HTTPError as error:
            failed[url] = error.code
            return ""
        for path in (*_LINKED.findall(text), *_IMPORTED.findall(text)):
            load(urljoin(url, path))
        return text

    for page in PAGES:
        if document := load(f"{http_url}/console/{page}"):
            # main.js imports a page's module by a name that it computes.
            (main,) = (path for path in _LINKED.findall(document) if path.endswith("/main.js"))
            load(urljoin(http_url + main, f"pages/{page}.js"))
    return failed
