"""The engine on LMDB: its environment, spaces and cursors, and the checks of its pages."""
