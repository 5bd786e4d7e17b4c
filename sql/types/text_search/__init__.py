"""The types of text search."""
