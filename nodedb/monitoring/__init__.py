"""A running node looks at itself and its cluster, and fills what ``nodedb.health`` keeps."""
