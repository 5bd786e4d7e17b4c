"""Comparisons of all types, and the functions of the smaller built-in types."""
