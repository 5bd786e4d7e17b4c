"""Finds types, collations and text search objects by their names along a search path."""
