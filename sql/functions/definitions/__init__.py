"""Catalog objects as the SQL that would create them, for psql and pg_dump."""
