"""The catalog in a backup, and its translation into the cluster that it is restored into.

``saved.SavedCatalog`` is the stored form: descriptors, and the values of sequences. The target
cluster has ids of its own, so ``restored_catalog.RestoredCatalog`` maps the backup's definitions to
new ones. ``restored_tables`` does the same for single tables that join an existing database. These
modules compute descriptors; ``nodedb.session.statements.copy.backup`` commits them.
"""
