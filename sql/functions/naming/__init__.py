"""The names of catalog objects, and the ``reg`` types that stand for them."""
