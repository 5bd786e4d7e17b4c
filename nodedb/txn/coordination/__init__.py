"""Everything that a standalone node and a member of a cluster do differently with transactions.

Each file is one job. It has the job's interface, and a class for each kind of coordination:

* ``snapshots``: where a statement's timestamp comes from.
* ``rows``: the store through which it reads and writes.
* ``locks``: what is released at a savepoint and at the end, and who waits for whom.
* ``commits``: how a transaction commits, with or without DDL.
* ``ddl_exclusion``: moments without a half committed catalog change.
* ``journals``: how the change feed reads the groups.
* ``coordinators``: questions to all processes.

``kinds`` puts them together as ``TransactionManager.coordination``. A process starts with the
standalone kind. A member replaces it once, before it has an epoch or a leader term.

Code elsewhere calls a part's method. Only a few files ask for the kind itself, and
``tests/tidy/test_coordination.py`` counts them.
"""
