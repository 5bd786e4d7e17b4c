"""Arithmetic, mathematical functions, casts and templates of numbers and money."""
