"""Calls of functions, operators, aggregates and window functions."""
