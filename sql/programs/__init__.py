"""Stored programs without I/O: what a language provides, and what it may ask of its session."""
