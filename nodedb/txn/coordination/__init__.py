"""One object for each kind of coordination. ``nodedb.txn`` has the table of the four kinds.

``protocol.Coordination`` lists everything that depends on the kind: how a statement gets its
snapshot and its rows, how a transaction commits, how it commits DDL, and what it frees at its end::

    Coordination                      protocol.py
        OneLogCoordination            one_log.py: all rows are in the first data group
            StandaloneCoordination    one_log.py
            SingleGroupCoordination   one_log.py
        RoutedCoordination            routed.py: keys are routed to several data groups
            CentralCoordination       before_v9/central.py
            DistributedCoordination   distributed.py

A process has one such object, ``TransactionManager.coordination``. It starts with the standalone or
the single-group kind. ``nodedb.server.member.data_groups`` is the only place that replaces the
object, and only in one direction: single-group, central, distributed. It does so while the process
has no leader term and no commit in flight, so a commit ends under the kind under which it began.
Do not keep the object, or one of its bound methods, from one statement to the next.

Code elsewhere calls a method, or reads the one fact that it depends on, such as
``locks_rows_at_leaders`` (``nodedb.txn.coordination_facts``). Only the few files that take part in
the switch, or that speak the protocols of two kinds, ask for the kind itself;
``tests/tidy/test_coordination.py`` counts them.
"""
