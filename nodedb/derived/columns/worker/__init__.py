"""What runs in a worker. The node imports none of it: its libraries are large."""
