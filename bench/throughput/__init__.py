"""What further nodes and processes add to the rate of one unchanged database."""
