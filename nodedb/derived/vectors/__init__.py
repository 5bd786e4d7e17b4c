"""Graphs of vectors in worker processes, which propose the nearest rows (ADR 0068)."""
