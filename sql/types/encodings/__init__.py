"""PostgreSQL's encodings of text."""
