"""The database node: everything that touches sockets, disks and clocks.

``sql`` holds the language and ``cluster`` the distributed algorithms; this package joins them into
a server. Each of its packages imports only those to its right::

    cli > server > pgwire > session > backup | derived > txn > kv > storage > runtime

A client's bytes arrive in ``pgwire`` and become calls of a ``session``, which plans and runs the
statement. ``txn`` coordinates the statement's transaction, ``kv`` replicates and applies it in Raft
groups, and ``storage`` makes it durable. docs/architecture.md has the whole picture.

Programs use ``nodedb.start`` (see ``nodedb.embedded``), ``nodedb.testing`` and the pytest plugin.
Every process of a node imports this module, and so does pytest wherever nodedb is installed, so it
must stay cheap to import. Any Python has to parse it, to be told that it is too old.
"""

# Nothing that it has called is suspended.
__suspension_class__ = "node"

import sys

if sys.version_info < (3, 11):  # noqa: UP036
    sys.exit(
        "nodedb needs Python 3.11 or newer, but this is Python " + sys.version.split()[0] + "."
    )

from nodedb.starting import start

__all__ = ["start"]
