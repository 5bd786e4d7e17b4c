"""Single tables of a backup, restored beside all that a database has now (docs/adr/0087)."""
