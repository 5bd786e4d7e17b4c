"""What an extension consists of: its package, its control file and its Python module."""
