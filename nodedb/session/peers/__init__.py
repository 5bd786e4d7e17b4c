"""A session's traffic with other nodes: forwarded statements, retries and signals.

``message`` defines the frames between a gateway and its forwarded session, with the
``SessionState`` that travels in them. Nodes of different releases exchange these, so they are a
wire format. ``retry.Retry`` resends a request until a node serves it, and fails with 57P03 when its
time is up. ``signals`` cancels or ends a session at another node, and ``questions`` asks one
other process for rows.
"""

# Nothing that it has called is suspended.
__suspension_class__ = "node"
