"""The clauses that give a query its rows: FROM, WITH and locking."""
