"""The archived log, by which a cluster is restored to any moment; docs/adr/0086."""
