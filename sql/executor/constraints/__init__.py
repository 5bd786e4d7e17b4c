"""Foreign keys and exclusion constraints, checked when a statement or transaction ends."""
