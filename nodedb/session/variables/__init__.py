"""Session variables: their table, their values, and what follows from setting them."""
