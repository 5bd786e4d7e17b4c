"""EXPLAIN: a physical plan as text or for programs, with what ANALYZE has measured."""
