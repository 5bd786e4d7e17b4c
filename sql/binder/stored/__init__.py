"""Queries and expressions that the catalog stores, such as those of views and rules."""
