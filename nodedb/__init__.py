"""The database node: everything that touches sockets, disks and clocks.

``sql`` holds the language and ``cluster`` the distributed algorithms; this package joins them into
a server. Each of its packages imports only those to its right::

    cli > server > pgwire > session > backup | derived > txn > kv > storage > runtime

A client's bytes arrive in ``pgwire`` and become calls of a ``session``, which plans and runs the
statement. ``txn`` coordinates the statement's transaction, ``kv`` replicates and applies it in Raft
groups, and ``storage`` makes it durable. docs/architecture.md has the whole picture.

Programs use ``nodedb.start`` (see ``nodedb.embedded``), ``nodedb.testing`` and the pytest plugin.
Every process of a node imports this module, and so does pytest wherever nodedb is installed, so it
must stay cheap to import.
"""

from __future__ import annotations

# Nothing that it has called is suspended.
__suspension_class__ = "node"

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
