"""ANALYZE: the statistics of tables, indexes and combinations of columns."""
