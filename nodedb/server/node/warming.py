"""Starts the fetching of cold pages, and gets the pages that a start reads anyway."""

from __future__ import annotations

import logging
from typing import TYPE_CHECKING, Final

from cluster.ids import METADATA_GROUP
from nodedb.runtime.memory import process_limits
from nodedb.runtime.system import page_cache
from nodedb.runtime.system.usage import private_bytes
from nodedb.storage.cold.fetch import all_of
from nodedb.storage.cold.pages import END_OF_KEYS
from nodedb.storage.snapshot_format import group_of_space

if TYPE_CHECKING:
    from nodedb.runtime.config import NodeConfig
    from nodedb.runtime.tasks import LoopTimers
    from nodedb.storage.engine import Engine

PRELOAD_SHARE: Final = 0.75
"""Of the memory that the process has left. The rest is for its growth, and for the log."""
_CATALOG_ROWS: Final = 1 << 20
_LOGGER: Final = logging.getLogger("nodedb")


def start_fetching(engine: Engine, config: NodeConfig, timers: LoopTimers) -> None:
    """Have a data file that fits into memory read in the background, and the catalog now."""
    preload_bytes = config.preload_bytes
    if preload_bytes is None:
        left = process_limits(config.memory_bytes).resident - private_bytes()
        preload_bytes = int(PRELOAD_SHARE * left)
    if not page_cache.may_ask():
        _LOGGER.warning(
            "this process may not call mincore, so a read from the disk stops all its sessions:"
            " under systemd, add mincore to SystemCallFilter"
        )
    engine.pages.start(timers, timers.post, preload_bytes)
    if engine.pages.may_miss and (
        fetch := all_of(
            engine.pages_of(name).fetch_ranges([(b"", END_OF_KEYS)], _CATALOG_ROWS)
            for name in engine.space_names()
            if group_of_space(name) == METADATA_GROUP
        )
    ):
        fetch.block()
