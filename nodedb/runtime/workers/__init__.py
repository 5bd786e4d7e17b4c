"""Child processes that work for the node, such as for a long call of C code."""
