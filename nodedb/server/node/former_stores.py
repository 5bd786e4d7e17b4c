"""The files of a decommissioned node whose volume joins the cluster again (``--rejoin``).

::

    STORE/former-N/    the old store; it pins the empty one to its cluster (PROTOCOL rule 155)

The store's directory may be a mount point with an operator's files in it, so only the node's own
files move. The departure file moves last, and so a start after a crash finishes the move.
"""

from __future__ import annotations

import asyncio
import logging
import os
import shutil
from itertools import count
from typing import TYPE_CHECKING, Final

from nodedb.server.node.departure import DEPARTURE_FILE, has_departed
from nodedb.storage.files.log_file import sync_directory
from nodedb.storage.files.small_files import COPY_SUFFIX
from nodedb.storage.store import MANIFEST_NAME, lock_store, read_manifest

if TYPE_CHECKING:
    from pathlib import Path

    from nodedb.session.context.cluster_view import ClusterView

_LOGGER: Final = logging.getLogger("nodedb.store")
_PREFIX: Final = "former-"
_LOOK_SECONDS: Final = 1.0
_OWN_FILES: Final = (
    *("log", "log.damaged", "data", "data.damaged", "recv_snapshots", "processes", "membership"),
    *("crash", "events", "history", "disk_history", "statistics"),
    *(MANIFEST_NAME + COPY_SUFFIX, MANIFEST_NAME),
)


def set_aside(store: Path) -> None:
    """Empty a decommissioned store, and keep its files. Raises OSError, StoreLocked."""
    lock = lock_store(str(store))
    try:
        folders = (store / f"{_PREFIX}{number}" for number in count(1))
        folder = next(each for each in folders if not has_departed(each))
        folder.mkdir(mode=0o700, exist_ok=True)
        for names in (_OWN_FILES, (DEPARTURE_FILE,)):
            for name in names:
                if (store / name).exists():
                    (store / name).rename(folder / name)
            sync_directory(str(folder))
            sync_directory(str(store))
    finally:
        os.close(lock)
    _LOGGER.warning("the decommissioned store is now in %s; joining as a new node", folder)


def former_cluster_id(store: Path) -> str:
    """Return the cluster of the store that was last set aside, or ""."""
    return next(reversed(_former_stores(store).values()), "")


async def discard_former_stores(store: Path, view: ClusterView) -> None:
    """Free the space of this cluster's former stores, once all its groups have a quorum."""
    for folder, cluster_id in _former_stores(store).items():
        if cluster_id != view.cluster_id or any(folder.glob("processes/*/diverged-*")):
            continue
        while not view.has_quorum():  # noqa: ASYNC110  nothing announces it
            await asyncio.sleep(_LOOK_SECONDS)
        await asyncio.to_thread(_remove, folder)
        _LOGGER.info("removed %s, since the cluster has all its rows", folder)


def _former_stores(store: Path) -> dict[Path, str]:
    return {
        folder: manifest.cluster_id
        for folder in sorted(store.glob(f"{_PREFIX}[0-9]*"))
        if has_departed(folder) and (manifest := read_manifest(str(folder))) is not None
    }


def _remove(folder: Path) -> None:
    """Remove the large parts first: the small files tell the next start to go on."""
    for name in _OWN_FILES:
        shutil.rmtree(folder / name, ignore_errors=True)
    shutil.rmtree(folder)
