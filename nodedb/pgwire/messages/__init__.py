"""The protocol's messages as bytes: those that clients send, and those that they get."""
