"""One running process: assembled, joined to its cluster, watched over HTTP, and drained."""
