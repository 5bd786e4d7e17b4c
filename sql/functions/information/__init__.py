"""Functions that tell about catalog objects: sizes, comments, privileges and statistics."""
