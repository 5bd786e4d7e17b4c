"""Joins: by hash, by nested loop and by index."""
