"""Scalar expressions, from literals and column references to comparisons."""
