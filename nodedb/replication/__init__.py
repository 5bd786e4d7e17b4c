"""Changes out, as subscribers know them: replication commands, output plugins, slot functions."""
