"""``numeric`` and floats: their arithmetic and their spellings."""
