"""A session's traffic with other nodes: forwarded statements, retries and signals.

``message`` defines the frames between a gateway and its forwarded session, with the
``SessionState`` that travels in them. Nodes of different releases exchange these, so they are a
wire format. ``retry.Retry`` holds a request back until this process may serve it, and fails with
57P03 when its time is up. ``signals`` cancels or ends a session at another node, and ``questions``
asks one other process for rows.

To add a request between nodes, take the first of these that fits:

* A view asks all processes: add a report, as ``nodedb.session.statements.admin.node_reports`` says.
* A statement asks one process: register a subject with ``answers`` of
  ``nodedb.session.statements.admin.asking``, and send a ``Question`` as ``ask_gateway`` there
  does. The caller turns each ``TransportError`` into an SQL error; a node that lacks the subject
  answers with a ``RemoteError`` of code 0A000. A forwarded session runs at its upstream, so use
  ``of_clients_node`` for the node that has the client's connection.
* Otherwise add a number and its name to ``cluster.transport.methods``, and make the call only once
  a new feature of ``cluster.features`` is active.
  ``nodedb.server.member.transactions.room_calls`` is a short example with both ends.

Test it beside the previous release in ``tests/upgrade``.
"""

# Nothing that it has called is suspended.
__suspension_class__ = "node"
