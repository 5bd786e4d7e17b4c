"""Literals that are read when a statement is bound."""
