"""A process as a member of a cluster: joining, leading groups, and talking to the other members.

The protocols themselves live elsewhere: Raft, SWIM and placement in ``cluster``, transactions and
locks in ``nodedb.txn``, a group's state in ``nodedb.kv``. This package connects them to the
transport, the timers and each other. A class here typically holds both ends of one kind of call,
and its ``attach`` registers the handlers.

A process starts like this:

1. ``joining.Entrance`` opens the transport, and bootstraps, joins or rejoins the cluster. At the
   metadata leader, ``admitting`` answers it.
2. ``member.ClusterMember`` starts Raft's messages (``links``, ``snapshots``, ``tuning``), the
   failure detector and placement. ``session_wiring`` has connected the sessions to it.
3. If there are several data groups, ``data_groups.DataGroups`` opens the local replicas and starts
   routing keys. Under distributed coordination it also has the process ask for an epoch.
4. ``serving.Serving`` tells the sessions when they may begin statements.

The other modules, by subject:

* Leadership: ``leadership`` (the leader term of groups 0 and 1), ``leadership_transfer``,
  ``handing_over``, and ``switching`` (to distributed coordination).
* Placement: ``first_groups``, ``planning``, ``placing``, ``directory``, ``local_replicas`` and
  ``moving``. See docs/design/placement.md.
* Transactions: ``group_calls``, ``group_timestamps``, ``transaction_heartbeats``,
  ``decided_changes``, ``global_locks``, ``wait_calls``, ``key_change_calls``, ``sequence_calls``,
  ``home_sequence_calls``, ``notify_log`` and ``notify_calls``. ``before_v9`` serves central
  coordination.
* Reads without the leader: ``follower_reads``, ``replica_reads`` and ``newest_reads``.
* Maintenance: ``left_storage``, ``temporary_schemas``, ``written_counts``, ``timekeeping`` and
  ``key_change`` (of the certificate).
* Damage: ``repairs``, ``value_calls`` and ``repair_reports``. See docs/design/repair.md.
* Old stores and damaged logs: ``store_memory``, ``meetings`` and ``rejoining``. See
  docs/design/old_stores.md.
* Monitoring: ``view``, ``activity`` and ``processor``.

Invariants:

* A strong statement begins only under a lease: the epoch lease under distributed coordination, and
  otherwise the leader leases of groups 0 and 1. A lease is checked without an await before the
  action that relies on it.
* One process leads both the metadata group and the first data group, except during a transfer.
* The kind of coordination changes only between two leader terms, so transactions of two kinds never
  overlap.
* Periodic work must let idle groups stay quiescent. ``may_serve`` renews a lease and wakes them;
  ``has_lease`` only looks.

Limits and differences: Replicas, leaders and silent nodes

* Every process has a replica of groups 0 and 1, which hold the catalog and the system's rows. A
  node of ``--role replica`` has all groups. With fewer machines than ``replication_factor``, each
  machine has a replica and an odd number of them vote; ``SHOW CLUSTER`` warns of this.
* A group with one replica is unavailable while its node is down, and its rows are lost if the node
  is. ``SHOW CLUSTER`` then reports that there is no quorum. The other nodes stay ready and serve
  the other rows.
* A process that leads two groups more than another transfers one of them, and new writers of that
  group wait up to 0.5 s. If at least 200 statements a second arrive for 2 s, and nine tenths of
  them at one node, that node leads all groups in which it votes. This lasts until the other nodes
  get three tenths of the statements, or the cluster has been quiet for 30 s.
* With one data group, its leader runs all transaction blocks and writes. When the leader is lost, a
  single statement continues at the next one. It gets 40003 instead if it is COPY FROM, if its
  answer exceeds 64 kB, or if there is no majority within 10 s. Sessions with advisory locks,
  cursors WITH HOLD or temporary tables end with 57P01.
* A statement that needs rows whose only replica is in a silent process gets 57P03 within 5 s, and a
  commit that was sent there gets 40003. If a row is prepared for a commit that only that process
  can decide, readers get 57P03 after 10 to 15 s. Writers wait until the process returns, or until
  ``lock_timeout``.
* Without a majority in the metadata group, every statement gets 57P03 after 10 s or
  ``statement_timeout``. A change of the catalog that is under way gets 40003.
* A node that has just started takes no part in elections for ``election_timeout_max``. The
  monotonic clocks of two nodes may differ by 75 ms in 675 ms (11 %).
* A Raft snapshot is received into ``recv_snapshots/`` of the store. These files may be removed
  while the node is stopped. The sender's data file may grow during a transfer, for 15 minutes at
  most.
"""
