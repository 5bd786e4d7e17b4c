"""COPY and its formats; backup and restore, which travel in it."""
