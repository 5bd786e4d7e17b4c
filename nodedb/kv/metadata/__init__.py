"""The state machine of the metadata group (group 0): the catalog and what the cluster agrees on.

``MetadataState`` (``state``) applies the group's entries on every member, so each process plans
statements from its own copy of the catalog. A transaction's DDL is one entry, and the index of that
entry is the new schema version. The catalog in memory is immutable: an entry replaces it as a
whole, so no statement sees half of a change.

Unlike rows, descriptors have no MVCC versions. Three modules record what is needed of their past:

* ``changed``: since when each relation has had its definition, so that earlier reads are refused.
* ``past``: the changes that a replication slot has not passed yet, to decode older rows.
* ``audit``: which user committed each change.

``claims`` computes the locks that a DDL statement takes on names and descriptors. When two sessions
create the same table, for example, the second one waits at its statement instead of failing at
COMMIT.
"""
