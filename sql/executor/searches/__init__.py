"""Scans through inverted indexes, and searches for the nearest rows."""
