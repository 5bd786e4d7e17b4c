"""What a session sends to other nodes: forwarded statements, retries and signals."""
