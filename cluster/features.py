"""Every feature that waits for a cluster version.

During a rolling upgrade, nodes of several releases serve together. A feature that an older node
would misread stays off until the operator raises the *cluster version* to the feature's. The
cluster allows that only when every member has announced a *wire version* that is as high.

Other code never compares a version with a number. It asks a feature of this list, as in
``features.PAST_READERS.is_active(cluster.cluster_version)``. A statement calls ``has_feature`` or
``require_feature`` of ``nodedb.session.context.cluster_version``, or those of its DDL environment.

To add a feature, append it with a docstring of one sentence, and with the version and the name of
the next release. Never change a released feature's version. The first row of
docs/reference/releases.md is the next release as long as it names no commit, and its version is
``cluster.transport.config.WIRE_VERSION``. If it names one, raise that number first;
``tests/manual/test_facts.py`` and ``tests/golden/formats`` then tell what has to follow.

Only the last release may serve beside this one, so nodes wait only for the features above
``LAST_RELEASE``. After a release, raise that entry, and delete the features up to it with the code
that does without them. A feature stays only while stored data is asked for it: entries of the
metadata log have to be applied as they were at their time, and keys and backups name their version.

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
    """The first release that has it."""

    def is_active(self, cluster_version: int) -> bool:
        """Tell whether a cluster at this version uses it, or data made at this version does."""
        return cluster_version >= self.version

    def is_usable_in(self, cluster: VersionedCluster) -> bool:
        """Tell whether it is active, or the node is standalone and so has no peer to wait for."""
        return not cluster.cluster_id or cluster.cluster_version >= self.version


def everything_up_to(cluster_version: int) -> Feature:
    """Return all features of a version as one, for data that names its version, as backups do."""
    return Feature(cluster_version)


# What stored data may lack: log entries, index keys and backups of earlier versions

DECOMMISSION_CHECKS: Final = Feature(2, "0.1.0")
"""All nodes judge by the same rules whether a node may be decommissioned."""
DISTRIBUTED: Final = Feature(9, "0.2.0")
"""With several data groups, every process coordinates and holds only its share of the replicas."""
AWAITED_ROWS: Final = Feature(10, "0.3.0")
"""The metadata leader reports when the rows that come with a catalog change have appeared."""
UNICODE_KEYS: Final = Feature(14, "0.3.0")
"""Keys use nodedb's own Unicode tables, with the corrections of the catalog's ``key_changes``."""
KEY_RENEWAL: Final = Feature(15, "0.4.0")
"""No node reads an index whose keys are outdated, and the cluster rebuilds it."""
STRICT_PARSERS: Final = Feature(15, "0.4.0")
"""The parsers of arrays and of text search give the same keys under every version of Python."""
ALWAYS_DISTRIBUTED: Final = Feature(16, "0.4.0")
"""Every process coordinates its sessions' transactions, also with one data group."""
FORMER_ROWS: Final = Feature(20, "0.5.0")
"""A rewrite keeps the former storage for older snapshots."""
VERSIONED_BACKUPS: Final = Feature(20, "0.5.0")
"""The definitions in a backup or an archived log name the cluster version that they come from."""
DECOMMISSION_DURING_MOVES: Final = Feature(21, "0.6.0")
"""A replica that is being moved does not count twice against a decommission."""

# Release 0.6.0

LAST_RELEASE: Final = Feature(21, "0.6.0")
"""Nodes serve clients; a cluster below this version has to change over first."""

# Release 0.7.0

STRATEGY_MODES: Final = Feature(22, "0.7.0")
"""Sessions have the variable ``nodedb.strategies``."""
PAST_READERS: Final = Feature(22, "0.7.0")
"""Definitions may name the predefined role pg_read_past."""
VERSIONED_CTIDS: Final = Feature(22, "0.7.0")
"""A ``ctid`` names a version of its row, and a row's stamp may have that version's serial."""
CORRECTED_EXPRESSIONS: Final = Feature(22, "0.7.0")
"""Stored keys have PostgreSQL's collations of inlined bodies and rows, trigrams and Turkish i."""
RECOVERED_BLOCKS: Final = Feature(22, "0.7.0")
"""A new leader restores the row locks of the last one, and a gateway runs a lost block again."""
ORDERED_RAISE: Final = Feature(22, "0.7.0")
"""The log refuses a join or a catalog change that was checked before the version was raised."""
SETTLED_TICKETS: Final = Feature(22, "0.7.0")
"""Notifications are logged before their commit, whose outcome is found without its sender."""
