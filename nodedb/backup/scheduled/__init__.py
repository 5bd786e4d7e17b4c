"""Backups, the archived log and pruning as the cluster runs them itself (docs/adr/0088)."""
