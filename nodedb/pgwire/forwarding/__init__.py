"""The gateway's side of forwarding: sends a client's messages to the leader of their rows.

The unit of forwarding is the *batch*: a simple Query, or all messages up to a Sync.

``client_gate.ClientGate`` decides where each batch runs. ``batch`` works out what a batch needs,
and ``local_reads`` and ``local_batch`` handle those that the gateway runs itself.
``home_forwarder`` and the other ``home_*`` modules send the rest, over ``link`` and ``channel``, to
``nodedb.pgwire.home_sessions``. ``lost_batches`` words the answer when that upstream is lost.
``destinations`` finds a statement's home or tenant, and ``upstream_links`` keeps a session's links.

A batch never takes effect twice. It runs again only if it surely has not committed.
"""
