"""The fast path: prepared statements on one row that run without a portal."""
