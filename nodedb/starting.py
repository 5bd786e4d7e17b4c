"""``nodedb.start``. ``nodedb`` imports this module, so it must stay cheap to import."""

from __future__ import annotations

from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Mapping
    from os import PathLike

    from nodedb.embedded import EmbeddedNode


def start(
    store: str | PathLike[str] | None = None,
    *,
    port: int = 0,
    password: str | None = None,
    variables: Mapping[str, object] | None = None,
    settings: Mapping[str, object] | None = None,
    log: str | PathLike[str] | None = None,
    timeout: float | None = None,
) -> EmbeddedNode:
    """Start a node that ends with this process; connect to its ``url``.

    ``store`` is the directory that keeps its data; without one they go with the node. ``password``
    is needed only if the superuser's is no longer the one in the store's ``initial-password``.
    ``variables`` are defaults of sessions, as ``{"timezone": "UTC"}``; ``settings`` the node's, as
    ``{"memory_bytes": 2**30}``. ``log`` is a file to append to.

    Raises ``nodedb.embedded.NodeNotStarted``.
    """
    from nodedb.embedded import EmbeddedNode  # noqa: PLC0415

    node = EmbeddedNode(
        store, port=port, password=password, variables=variables, settings=settings, log=log
    )
    return node.wait(timeout)
