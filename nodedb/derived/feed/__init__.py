"""Committed changes of rows in commit order, and the slots that keep them (docs/adr/0082)."""
