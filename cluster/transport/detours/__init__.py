"""Detours: a connection that goes through a third node, because the direct link is broken.

The third node, the *relay*, copies bytes between two streams. TLS and the handshake run between the
two ends as on any connection, so the relay can neither read nor forge what it carries. Nothing
above the transport knows of a detour: it sees one lost connection, and then a peer that answers.

``driver`` finds relays, serves as one, and returns to the direct link. ``tunnel`` makes a stream
look like a socket.
"""
