"""The transport between nodes: messages, calls and streams over authenticated connections.

``api`` is what the rest of the node sees, ``driver`` carries it out over TCP. Everything else is
pure: ``frame`` (bytes), ``handshake`` (authentication), ``session`` (one established connection),
``breaker``, ``flow`` and ``faults``. ``detours`` leads a connection around a broken link.

Nothing is delivered before the handshake has proved the peer. A message arrives at most once and in
order, or is dropped, so the protocols above must tolerate loss.
"""
