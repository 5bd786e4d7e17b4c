"""What makes the rows of pg_catalog and information_schema, by subject."""
