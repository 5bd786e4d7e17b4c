"""The metadata group's state on this node: the catalog, its history and its audit."""
