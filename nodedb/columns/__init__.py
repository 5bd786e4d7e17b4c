"""Copies of tables as columns, in worker processes that compute large queries (docs/adr/0061)."""
