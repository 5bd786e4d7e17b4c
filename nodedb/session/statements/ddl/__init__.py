"""DDL in a session's transaction: its locks, and its work on rows."""
