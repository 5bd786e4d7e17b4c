"""Functions of texts, bytes and bits, with patterns and the effects of collations."""
