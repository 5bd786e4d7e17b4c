"""Reloads at SIGHUP the certificates, and the settings that may change in a running node.

Each subsystem registers a function; a reload calls all of them, in order. One that fails keeps what
it had, is logged, and does not keep the others from reloading: a typing error in a certificate's
file must not take a node down.
"""

from __future__ import annotations

import logging
import os
from typing import TYPE_CHECKING, Final

from cluster.transport.credentials.driver import CredentialsError
from nodedb.runtime.config.cluster_checks import CERTIFICATE_FILES
from nodedb.runtime.errors import CertificateError

if TYPE_CHECKING:
    from collections.abc import Callable
    from pathlib import Path

_LOGGER: Final = logging.getLogger("nodedb.reload")


class ReloadFailed(Exception):
    """What was read is not usable; the message says which file and why. An operator acts."""


_REFUSALS: Final = (OSError, ValueError, ReloadFailed, CertificateError, CredentialsError)


class Reloads:
    """The functions of one node. Each raises one of ``_REFUSALS`` if it refuses."""

    def __init__(self) -> None:
        self._functions: dict[str, Callable[[], str]] = {}

    def register(self, name: str, function: Callable[[], str]) -> None:
        """Add one; it returns a sentence about what it took over, "" if nothing changed."""
        assert name not in self._functions, f"registered twice: {name}"
        self._functions[name] = function

    def run(self) -> list[str]:
        """Reload everything; returns the failures, each a sentence that begins with its name."""
        failures = []
        for name, function in self._functions.items():
            try:
                changed = function()
            except _REFUSALS as error:
                failures.append(f"{name}: {error}")
                _LOGGER.error("reload of %s failed, what it had stays in force: %s", name, error)
            else:
                _LOGGER.info("reloaded %s: %s", name, changed or "unchanged")
        return failures


FileStamps = tuple[tuple[int, ...], ...]


def file_stamps(certs_dir: Path | None) -> FileStamps:
    """Return what changes with the content, the mode or the owner of any certificate or key."""
    return tuple(_stamp(certs_dir / name) for name in CERTIFICATE_FILES) if certs_dir else ()


def _stamp(path: Path) -> tuple[int, ...]:
    try:
        found = os.stat(path)
    except OSError:
        return ()
    return (found.st_dev, found.st_ino, found.st_size, found.st_mtime_ns, found.st_ctime_ns)
