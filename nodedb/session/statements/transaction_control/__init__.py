"""BEGIN, COMMIT and their relatives, and what has to be done before a commit."""
