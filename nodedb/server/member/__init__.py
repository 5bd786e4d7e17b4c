"""The node as a member of a cluster: leadership of the data, links to peers, joining, status.

Limits and differences: Replicas, leaders and silent nodes

* Groups 0 and 1, with definitions and the system's rows, are in every process, and a node of
  ``--role replica`` has all groups. With fewer machines than ``replication_factor`` each has a
  replica, of which an odd number vote; ``SHOW CLUSTER`` warns of it.
* With one replica a group's rows are away while its node is, and lost with it. ``SHOW CLUSTER``
  then says that there is no quorum; the other nodes stay ready, and serve the other rows.
* A process that leads two groups more than another hands one over; new writers of it wait up to 0.5
  s. A node at which nine tenths of at least 200 statements a second arrive for 2 s leads the groups
  in which it votes, until others have three tenths or 30 s were quiet.
* With one data group, its leader runs all blocks and writes. When it is lost, a single statement
  goes on at the next one, but gets 40003 in COPY FROM, with an answer above 64 kB, or without a
  majority within 10 s; sessions with advisory locks, cursors WITH HOLD or temporary tables end with
  57P01.
* Who needs rows of which a silent process has the only replica gets 57P03 within 5 s; a commit that
  was sent there 40003. Of a row that is prepared for a commit which only that process can decide,
  readers get 57P03 after 10 to 15 s, and writers wait until it returns, or ``lock_timeout``.
* Without a majority in the metadata group everything gets 57P03 after 10 s or
  ``statement_timeout``, and a change of the catalog under way 40003.
* A node that has just started helps to elect nobody for ``election_timeout_max``. The monotonic
  clocks of two nodes may differ by 75 ms in 675 (11 %).
* A snapshot is received into ``recv_snapshots/`` of the store, whose files may be removed while the
  node is stopped. The sender's data file may grow meanwhile, for 15 minutes at most.
"""
