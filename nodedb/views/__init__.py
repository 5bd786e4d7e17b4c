"""Rows about live state: system views, and SHOW about the cluster."""
