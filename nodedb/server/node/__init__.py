"""Assembles a node from its parts, starts it and stops it."""
