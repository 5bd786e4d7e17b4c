"""Stored programs in a session: their calls, and the statements that they run."""
