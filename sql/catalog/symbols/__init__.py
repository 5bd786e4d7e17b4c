"""The names that PostgreSQL's libraries have for code, which scripts write."""
