"""Copies a table into a storage with another distribution while writers go on (ADR 0111).

Writers know nothing of the copy. A ``StorageFill`` goes once over the table, and copies again each
row that the groups' change logs name (``written_keys``). Each ``CopyBatch`` is an ordinary
transaction on the new storage, so that is always a valid table, only with some rows out of date.
When few are left, the session locks the table, has those copied, and swaps the storages
(``nodedb.session.statements.ddl.online_distribution``).

Nothing here is durable. After a crash the table still has its old storage, and the unfinished one
is cleared (``nodedb.server.cron.side_storages``).
"""
