"""The gateway's side of forwarding: sends a client's messages to the node that coordinates.

Under single-group and central coordination one node runs the transactions of the whole cluster.
Every other node is a gateway for its clients. The unit of forwarding is the *batch*: a simple
Query, or all messages up to a Sync.

``forwarder.Forwarder`` decides where each batch runs. ``batch`` works out what a batch needs,
``local_reads`` and ``local_batch`` handle those that the gateway can run itself, ``link`` and
``channel`` carry the others to ``nodedb.pgwire.forwarded_session``, and ``lost_batches`` words the
answer when the leader is lost.

Under distributed coordination the modules ``home_*`` send a batch to its home's leader.

A batch never takes effect twice. It is sent again only if it surely was not executed, only reads,
or has a commit record from which the next leader can answer.
"""
