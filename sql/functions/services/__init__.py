"""Functions that call on the session or the node, such as sequences, locks and slots."""
