"""Built-in aggregates, and what users make their own aggregates of."""
