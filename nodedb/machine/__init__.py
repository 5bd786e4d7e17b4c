"""Several processes as one node: their supervisor, and what each does differently under it."""
