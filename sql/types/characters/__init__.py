"""Characters: their properties in Unicode, and their bytes in PostgreSQL's encodings."""
