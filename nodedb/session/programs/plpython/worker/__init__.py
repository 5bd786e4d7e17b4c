"""What runs in the Python process. It imports little of the node, for it starts often."""
