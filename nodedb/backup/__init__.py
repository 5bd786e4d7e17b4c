"""Repositories of backups, in a folder or an object store; docs/adr/0085."""
