"""The commands ``nodedb backup`` and ``nodedb restore``."""
