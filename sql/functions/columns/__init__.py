"""What the binder turns system columns, WHERE CURRENT OF and TABLESAMPLE into."""
