"""SQLite's files and dumps."""
