"""nodedb as a server of the corpus."""

from __future__ import annotations

import tempfile
from contextlib import contextmanager
from pathlib import Path
from typing import TYPE_CHECKING, Final

from runner import Server

from tests.lib.forced_plans import flags, program
from tests.lib.node_process import running

if TYPE_CHECKING:
    from collections.abc import Iterator

    from tests.lib.node_process import SqlServer

FLAGS: Final = "--set", "autovacuum=off"
"""An ANALYZE at an arbitrary moment would change plans and statistics."""


def as_server(node: SqlServer) -> Server:
    """Return a running node or cluster as the corpus addresses it."""
    return Server(node, user="nodedb", maintenance="nodedb")


@contextmanager
def nodedb(force: str = "") -> Iterator[Server]:
    """Run a node for the length of the block; ``force`` is one of ``tests.lib.forced_plans``."""
    with (
        tempfile.TemporaryDirectory(prefix="oracle_node_") as folder,
        running(Path(folder, "store"), *FLAGS, *flags(force), program=program(force)) as node,
    ):
        yield as_server(node)
