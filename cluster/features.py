"""Every feature that waits for a cluster version.

During a rolling upgrade, nodes of several releases serve together. A feature that an older node
would misread stays off until the operator raises the *cluster version* to the feature's. The
cluster allows that only when every member has announced a *wire version* that is as high.

Other code never compares a version with a number. It asks a feature of this list, as in
``features.HOMES.is_active(cluster.cluster_version)``. A statement calls ``has_feature`` or
``require_feature`` of ``nodedb.session.context.cluster_version``, or those of its DDL environment.

To add a feature, append it with a docstring of one sentence, and with the version and the name of
the next release. Never change a released feature's version. The first row of
docs/reference/releases.md is the next release as long as it names no commit, and its version is
``cluster.transport.config.WIRE_VERSION``. If it names one, raise that number first;
``tests/manual/test_facts.py`` and ``tests/golden/formats`` then tell what has to follow.

An entry can be dropped, with the code that does without the feature, as soon as upgrades must
start from a finished upgrade to the entry's ``release`` or later. So far every release accepts the
clusters, stores and backups of all earlier ones, so none has been dropped.

This file imports nothing of the product, and is the only one in ``cluster`` that ``sql`` imports.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import Final, Protocol


class VersionedCluster(Protocol):
    """What a feature reads of ``cluster.metadata.data.ClusterData``."""

    cluster_id: str
    cluster_version: int


@dataclass(frozen=True, slots=True, eq=False)
class Feature:
    """Something that nodes may use only when all of them know it."""

    version: int
    """The cluster version that turns it on."""
    release: str = ""
    """The first release that has it. It needs no gate once upgrades must start there or later."""

    def is_active(self, cluster_version: int) -> bool:
        """Tell whether a cluster at this version uses it, or data made at this version does."""
        return cluster_version >= self.version

    def is_usable_in(self, cluster: VersionedCluster) -> bool:
        """Tell whether it is active, or the node is standalone and so has no peer to wait for."""
        return not cluster.cluster_id or cluster.cluster_version >= self.version

    def is_held_back(self, cluster_version: int) -> bool:
        """Tell whether it still waits, for callers that have version 0 on a standalone node."""
        return 0 < cluster_version < self.version

    def is_known_to(self, wire_version: int) -> bool:
        """Tell whether one node's release has it, whatever the cluster version is."""
        return wire_version >= self.version


def everything_up_to(cluster_version: int) -> Feature:
    """Return all features of a version as one, for data that names its version, as backups do."""
    return Feature(cluster_version)


# Release 0.1.0

DECOMMISSION_CHECKS: Final = Feature(2, "0.1.0")
"""All nodes judge by the same rules whether a node may be decommissioned."""
GROUP_CHANGES: Final = Feature(2, "0.1.0")
"""Vshards move, and data groups split and merge."""
GATEWAY_TRANSACTIONS: Final = Feature(3, "0.1.0")
"""Under central coordination, data groups' leaders accept transactions that a gateway runs."""
SECOND_GROUP: Final = Feature(3, "0.1.0")
"""A cluster with one data group can split it."""
MORE_TYPES: Final = Feature(4, "0.1.0")
"""The catalog has enum types, materialized views, and columns of types such as inet and ranges."""

# Release 0.2.0

LEASE_PROMISES: Final = Feature(5, "0.2.0")
"""Voters tell their leader how long they will follow it, so ``election_timeout_min`` may change."""
SERVER_VARIABLES: Final = Feature(5, "0.2.0")
"""Sessions have PostgreSQL's variables for server administration, such as ``archive_command``."""
STATISTICS_OBJECTS: Final = Feature(6, "0.2.0")
"""Tables have statistics of several columns together (CREATE STATISTICS)."""
CHUNKED_COMMITS: Final = Feature(7, "0.2.0")
"""With several data groups, a long transaction reaches their logs in chunks."""
CLOSED_TIMESTAMP_PER_GROUP: Final = Feature(7, "0.2.0")
"""Each data group closes timestamps for stale reads; older nodes apply group 1's to all groups."""
LOGGED_FENCES: Final = Feature(7, "0.2.0")
"""The fence of a vshard that moves is an entry in its old group's log."""
PROGRAMS: Final = Feature(8, "0.2.0")
"""The catalog has routines, triggers, rules, schedules, and users' types other than enums."""
DISTRIBUTED: Final = Feature(9, "0.2.0")
"""With several data groups, every process coordinates and holds only its share of the replicas."""
CHANGE_LOGS: Final = Feature(9, "0.2.0")
"""A data group's leader can tell which rows of a table have changed since a timestamp."""
MULTIPROCESS: Final = Feature(9, "0.2.0")
"""A node may run several processes, and placement knows which of them share a machine."""
LONG_VALUES: Final = Feature(9, "0.2.0")
"""A long value is stored outside its row; older nodes would take the reference for the value."""
SEARCH: Final = Feature(9, "0.2.0")
"""The catalog has extensions' modules, text search, geometry, and more than btree and hash."""
TABLE_KINDS: Final = Feature(9, "0.2.0")
"""The catalog has partitions, inheritance, row security, collations other than C, and xml."""
TOOL_OBJECTS: Final = Feature(9, "0.2.0")
"""The catalog has templates, access methods, large objects, publications and foreign data."""
REPLICATION_SLOTS: Final = Feature(9, "0.2.0")
"""The metadata group keeps replication slots."""
ALTER_SYSTEM: Final = Feature(9, "0.2.0")
"""ALTER SYSTEM stores settings for all nodes."""
SCHEDULED_BACKUPS: Final = Feature(9, "0.2.0")
"""The cluster takes backups by itself, once ``backup_location`` is set."""

# Release 0.3.0

PINS: Final = Feature(10, "0.3.0")
"""A stored expression records which of the users' casts and operators it uses."""
STANDARD_DOMAINS: Final = Feature(10, "0.3.0")
"""Definitions may use the domains of information_schema."""
AWAITED_ROWS: Final = Feature(10, "0.3.0")
"""The metadata leader reports when the rows that come with a catalog change have appeared."""
EXPORTED_CATALOGS: Final = Feature(10, "0.3.0")
"""A node that has exported a snapshot sends the snapshot's catalog to the node that imports it."""
ONE_UNICODE: Final = Feature(10, "0.3.0")
"""No node takes Unicode from its interpreter, as ``sql.functions.earlier_results`` does."""
RUN_AS_OWNER: Final = Feature(10, "0.3.0")
"""Sessions have the variable ``nodedb.run_as_owner``."""
HOMES: Final = Feature(11, "0.3.0")
"""A table records its distribution, and may live in the home of its database or schema."""
STAGED_COMMITS: Final = Feature(11, "0.3.0")
"""A long commit is staged and applied in pieces, so that other commits pass it."""
BATCHED_READS: Final = Feature(11, "0.3.0")
"""One request reads many keys and ranges."""
COMPILED_PLANS: Final = Feature(11, "0.3.0")
"""Sessions have the variable ``nodedb.compiled_plans``."""
REPAIR: Final = Feature(12, "0.3.0")
"""Replicas are compared, and a damaged one is repaired from the others."""
STORE_MARKS: Final = Feature(12, "0.3.0")
"""Nodes exchange marks of their stores, which reveal a store that has gone back in time."""
DETOURS: Final = Feature(12, "0.3.0")
"""A node relays messages between two others whose link is broken."""
FITNESS_REPORTS: Final = Feature(12, "0.3.0")
"""Processes report to each other whether they are fit to lead."""
LOCALITIES: Final = Feature(12, "0.3.0")
"""A database may be kept in a locality."""
LOGGED_NOTIFICATIONS: Final = Feature(12, "0.3.0")
"""Notifications travel in the metadata log."""
SQL_18: Final = Feature(13, "0.3.0")
"""Sessions may speak PostgreSQL 18, and definitions may use what PostgreSQL 16 to 18 added."""
SQL_EXTENSIONS: Final = Feature(13, "0.3.0")
"""Extensions may be written in SQL, and bundled ones have their versions from after 15."""
DELETING_LOST_ROWS: Final = Feature(13, "0.3.0")
"""DELETE removes a row that is damaged on every replica."""
CHANGE_RECORDS: Final = Feature(14, "0.3.0")
"""A commit records its changes and messages in the order in which they were made."""
FAILOVER_SLOTS: Final = Feature(14, "0.3.0")
"""A replication slot keeps its option ``failover``."""
SUBSCRIPTIONS: Final = Feature(14, "0.3.0")
"""The catalog has subscriptions and replication origins."""
SHARED_TRANSACTION_IDS: Final = Feature(14, "0.3.0")
"""Transaction ids come from one counter for the whole cluster."""
CORRECTED_COLLATIONS: Final = Feature(14, "0.3.0")
"""Collations may have ICU rules, and new keys use the corrected orders."""
SHARES_AND_CEILINGS: Final = Feature(14, "0.3.0")
"""Roles and databases have weights and ceilings."""
STATEMENT_FORMS: Final = Feature(14, "0.3.0")
"""Nodes report their statements' statistics by form, and know ``nodedb.statistics_window``."""
UNICODE_KEYS: Final = Feature(14, "0.3.0")
"""Keys use nodedb's own Unicode tables, with the corrections of the catalog's ``key_changes``."""

# Release 0.4.0

KEY_RENEWAL: Final = Feature(15, "0.4.0")
"""No node reads an index whose keys are outdated, and the cluster rebuilds it."""
STRICT_PARSERS: Final = Feature(15, "0.4.0")
"""The parsers of arrays and of text search give the same keys under every version of Python."""
PINNED_IDENTITY: Final = Feature(15, "0.4.0")
"""A node can be pinned to its cluster with ``--cluster-id``."""
ALWAYS_DISTRIBUTED: Final = Feature(16, "0.4.0")
"""Every process coordinates its sessions' transactions, also with one data group."""
ONLINE_FILLS: Final = Feature(17, "0.4.0")
"""Tables are rewritten, and large indexes loaded, outside the statement's transaction."""
ROOM_CHECKS: Final = Feature(17, "0.4.0")
"""Every node answers whether its disk has room for a large change."""
QUERY_PARTS: Final = Feature(17, "0.4.0")
"""A large query runs in parts, on the nodes that have the rows."""
LOCK_HAND_OVER: Final = Feature(18, "0.4.0")
"""A leader hands its row locks over with the lead."""
DRAINED_DECOMMISSION: Final = Feature(18, "0.4.0")
"""A process that is being decommissioned drains, and then ends its own epoch."""
PARTIAL_READINESS: Final = Feature(18, "0.4.0")
"""A node stays ready while some data groups have no majority."""
OLDEST_LOCKER: Final = Feature(18, "0.4.0")
"""Every coordinator can name its oldest transaction that is in the way of a table lock."""
TENANTS: Final = Feature(19, "0.4.0")
"""Any table can be sharded by tenant or replicated, and statements are forwarded to tenants."""
FILLS_ACROSS_HOMES: Final = Feature(19, "0.4.0")
"""A backup waits for an online fill that moves a table to another home."""

# Release 0.5.0

KEY_INPUTS: Final = Feature(20, "0.5.0")
"""Indexes record the versions of the time zones and libraries that their keys depend on."""
FORMER_ROWS: Final = Feature(20, "0.5.0")
"""A rewrite keeps the former storage for older snapshots."""
CLUSTERING_KEY_OPTIONS: Final = Feature(20, "0.5.0")
"""A primary key by which the rows are stored keeps its storage parameters."""
PLANNED_MOVE_MARKS: Final = Feature(20, "0.5.0")
"""Every order to move vshards writes the marks that tell planned moves from an operator's."""
VERSIONED_BACKUPS: Final = Feature(20, "0.5.0")
"""The definitions in a backup or an archived log name the cluster version that they come from."""

# Release 0.6.0

LAST_RELEASE: Final = Feature(21, "0.6.0")
"""Nodes serve clients; a cluster below this version has to change over first."""
REPLICA_READS: Final = Feature(21, "0.6.0")
"""Followers, and all processes of a node, answer strong reads."""
PACKED_ROWS: Final = Feature(21, "0.6.0")
"""Wide rows are packed, and long values are compressed."""
WRITE_LIMITS: Final = Feature(21, "0.6.0")
"""A process with an overloaded disk announces a limit for the writers at all nodes."""
DISK_FIGURES: Final = Feature(21, "0.6.0")
"""Processes report their reads from disk, both for a statement and for ``node_history``."""
EARLY_NOTIFY_ANSWERS: Final = Feature(21, "0.6.0")
"""A commit with notifications is answered before its ticket closes."""
TURNSTILE: Final = Feature(21, "0.6.0")
"""Single statements pass an online change that waits for long transaction blocks."""
DECOMMISSION_DURING_MOVES: Final = Feature(21, "0.6.0")
"""A replica that is being moved does not count twice against a decommission."""
INDEX_STATISTICS: Final = Feature(21, "0.6.0")
"""ANALYZE keeps statistics of indexes' expressions and of common tokens."""
NULL_TENANTS: Final = Feature(21, "0.6.0")
"""A tenant column may be nullable, and ``nodedb.distribute_also_by`` gives further names for it."""
APPLICATION_OBJECTS: Final = Feature(21, "0.6.0")
"""Definitions may call support functions such as ``int4out``, and add objects to pg_catalog."""
MORE_MODULES: Final = Feature(21, "0.6.0")
"""The extensions amcheck, moddatetime, pgstattuple, postgis and tsm_system_rows are allowed."""

# Release 0.7.0

STRATEGY_MODES: Final = Feature(22, "0.7.0")
"""Sessions have the variable ``nodedb.strategies``."""
PAST_READERS: Final = Feature(22, "0.7.0")
"""Definitions may name the predefined role pg_read_past."""
VERSIONED_CTIDS: Final = Feature(22, "0.7.0")
"""A ``ctid`` names a version of its row, and a row's stamp may have that version's serial."""
CORRECTED_EXPRESSIONS: Final = Feature(22, "0.7.0")
"""Stored keys have PostgreSQL's collations of inlined bodies and rows, trigrams and Turkish i."""
ORDERED_RAISE: Final = Feature(22, "0.7.0")
"""The log refuses a join or a catalog change that was checked before the version was raised."""
