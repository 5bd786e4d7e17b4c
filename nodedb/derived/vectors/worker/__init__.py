"""What runs in a graph's process. The node imports none of it."""
