"""Raft for one group as a pure state machine; ``core`` is where to start reading.

``core.RaftCore`` is built in layers, each a subclass of the one before: ``state`` (term, vote,
timers), ``authority`` (leader lease, ReadIndex, check-quorum), ``replication``, ``election`` (with
pre-vote) and ``following``. ``message`` has what replicas exchange, ``log`` the interface of the
log, and ``configuration`` the membership changes.

The driver feeds the core (``step``, ``tick``, ``propose``), flushes the log, and then takes from
``ready`` what to send and to apply. A follower acknowledges an entry only when it is durable. The
core has no socket, disk or clock, so the same inputs and seed give the same run.
"""
