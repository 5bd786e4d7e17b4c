"""PostgreSQL's regular expressions, translated for Python's engine and kept from running away."""
