"""Lives: which processes coordinate transactions, and how one that is silent is barred."""
