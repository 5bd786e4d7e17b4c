"""Queries and DML: prepared, admitted, executed, read by cursors, logged."""
