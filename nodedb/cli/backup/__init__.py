"""The commands ``nodedb backup`` and ``nodedb restore``.

These modules parse flags, show progress and print reports; ``nodedb.backup`` does the work on a
repository. ``files`` writes and reads a backup that is a plain directory. A restore opens a
``RestoreSource`` and drives the server through ``StagedRestore``: rows go into staging tables, one
chunk in each transaction, and are compared with the backup before the restore finishes. An
interrupted restore can therefore be resumed.
"""
