"""The I/O of foreign-data wrappers, whose pure side is ``sql.executor.wrappers``.

``servers`` keeps a session's connections to foreign servers, one for each user mapping. The client
library blocks, so each connection has a thread of its own (``driver``). ``remote`` makes the remote
transaction's savepoints follow the session's. ``files`` reads files of the node as tables.
"""

# Nothing that it has called is suspended.
__suspension_class__ = "node"
