"""What comes before a session: the startup packet, TLS and authentication."""
