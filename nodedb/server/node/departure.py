"""The file by which a store records that its node was decommissioned.

``nodedb start`` reads it to decide whether the process exits, idles or joins again as a new node.
"""

import contextlib
import logging
from pathlib import Path
from typing import Final

from nodedb.runtime.config import NodeConfig

DEPARTURE_FILE: Final = "decommissioned"
_WHILE_DOWN: Final = b"while it was down\n"


def record_departure(store: Path, *, was_down: bool = False) -> None:
    """Create the file. A failure is harmless, because the cluster refuses the store anyway."""
    with contextlib.suppress(OSError):
        (store / DEPARTURE_FILE).touch(mode=0o600)
        if was_down:
            (store / DEPARTURE_FILE).write_bytes(_WHILE_DOWN)


def has_departed(store: Path) -> bool:
    """Tell whether the store's node has stopped because it was decommissioned."""
    with contextlib.suppress(OSError):
        return (store / DEPARTURE_FILE).exists()
    return False


def has_departed_while_down(store: Path) -> bool:
    """Tell whether the decommission had begun before the node's last start."""
    with contextlib.suppress(OSError):
        return (store / DEPARTURE_FILE).read_bytes() == _WHILE_DOWN
    return False


def log_departure(config: NodeConfig) -> None:
    """Tell the operator why the node stays down, and how to use it again."""
    way_back = (
        "at its next start it joins as a new node"
        if config.rejoin
        else f"to use its service again, move {config.store} aside and give it a new node id"
    )
    logging.getLogger("nodedb").info("this node was decommissioned and stays down; %s", way_back)
