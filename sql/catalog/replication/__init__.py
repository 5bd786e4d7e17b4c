"""What publications mean for a table, and where a subscriber records its progress."""
