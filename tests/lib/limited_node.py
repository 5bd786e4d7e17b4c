"""Real nodes that may have few file descriptors."""

from __future__ import annotations

from typing import TYPE_CHECKING

from tests.lib.node_process import NodeProcess

if TYPE_CHECKING:
    from pathlib import Path


class LimitedNode(NodeProcess):
    """A node with a soft and a hard limit of descriptors."""

    def __init__(
        self,
        store: Path,
        *flags: str,
        limits: tuple[int, int],
        insecure: bool = True,
    ) -> None:
        super().__init__(store, *flags, insecure=insecure)
        self.limits = limits

    def command(self) -> list[str]:
        """Return the command line, with the limits set before."""
        soft, hard = self.limits
        return ["prlimit", f"--nofile={soft}:{hard}", *super().command()]
