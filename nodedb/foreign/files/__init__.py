"""Files of the node as foreign tables: processes read them, sessions make rows of that."""
