"""A running node looks at itself and its cluster, and fills what ``runtime.health`` keeps."""
