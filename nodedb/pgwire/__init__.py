"""The front end for PostgreSQL's protocol 3: bytes to session calls, and results to bytes.

``driver.PgWireServer`` owns the sockets and timers. For each client it creates a
``connection.Connection``, which does no I/O itself, so tests can drive it with plain bytes. Its
``wire`` buffers the bytes in both directions, and its ``cycle`` ends each batch of messages.
``handshake`` opens the client's session, with the startup packet, TLS and authentication from
``login``. ``messages`` has the protocol's formats: ``messages.codec`` decodes a request, the
connection calls the session (``nodedb.session.context.api``), and ``results`` sends the answer,
which ``messages.rows`` and ``messages.backend`` encode. This package knows nothing of what a
statement means.

For example, a driver sends Bind, Describe, Execute and Sync in one packet. At first the
connection's coroutine decodes them. Once the statement has a fast path, ``fast_answers`` keeps a
``messages.templates.Template``. The connection then recognises the next such packet whole, and
answers it in the call that received it. That also goes for one with the Parse of an unnamed
statement in front.

In a cluster, a ``gate.Gate`` decides where each batch of messages runs. ``forwarding`` is the
gateway's side of that, and ``forwarded_session`` and ``home_sessions`` are the upstream's.

A connection processes its messages strictly in order. A client that does not read its answers holds
back its own statement instead of filling the node's memory (``backpressure``, ``buffers``).
"""
