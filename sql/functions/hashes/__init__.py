"""PostgreSQL's hash functions, which also divide rows among hash partitions."""
