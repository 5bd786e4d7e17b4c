"""Operator classes of the built-in types, and finding those of an index (ADR 0066)."""
