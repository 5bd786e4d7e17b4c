"""Questions about bound trees: what they read, refuse, reveal and depend on."""
