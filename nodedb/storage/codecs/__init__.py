"""The parts of which ``key_codec`` and ``row_codec`` make their formats on disk."""
