"""SWIM failure detection by gossip. ``core`` decides, ``driver`` carries datagrams.

``SwimCore`` probes one ``Member`` per interval, directly and then through helpers. A member that
does not answer becomes suspect, and dead unless it refutes that in time. Each ``StateChange``
spreads by gossip on the probes. ``envelope`` authenticates the datagrams.

SWIM only reports liveness. It neither admits members (``cluster.membership``) nor elects leaders.
"""

from cluster.swim.config import SwimSettings
from cluster.swim.core import SwimCore
from cluster.swim.counters import SwimCounters
from cluster.swim.member import Member, MemberState, StateChange

__all__ = [
    "Member",
    "MemberState",
    "StateChange",
    "SwimCore",
    "SwimCounters",
    "SwimSettings",
]
