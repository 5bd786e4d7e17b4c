"""Utility statements: their dispatch, SET, EXECUTE, EXPLAIN, ANALYZE and VACUUM."""
