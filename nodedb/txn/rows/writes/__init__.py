"""How a statement locks rows, and writes them with their index entries."""
