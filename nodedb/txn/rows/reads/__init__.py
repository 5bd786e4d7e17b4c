"""How a statement finds rows: by scans, by keys and by tokens."""
