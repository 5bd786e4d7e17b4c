"""Dumps, archives and running servers of PostgreSQL, and CockroachDB's dumps."""
