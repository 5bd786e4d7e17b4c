"""Immutable collections of which changed copies are cheap."""
