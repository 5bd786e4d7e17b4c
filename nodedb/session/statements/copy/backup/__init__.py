"""The node's side of backup and restore, whose data travels in COPY."""
