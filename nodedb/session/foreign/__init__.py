"""The halves of foreign-data wrappers that do I/O (``sql.executor.wrappers``)."""
