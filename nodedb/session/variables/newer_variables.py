"""Session variables that nodes of the previous release do not know.

A forwarded session on the older release refuses a session if RESET would go back to a value of a
variable that it has never heard of. So a gateway leaves those out until the cluster's version says
that all nodes know them. Variables with a dot in their names are nobody's, and every release takes
them, except for those that begin with ``nodedb.``.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from cluster import features
from nodedb.session.variables.settings import BY_NAME

if TYPE_CHECKING:
    from collections.abc import Mapping

    from cluster.metadata.data import ClusterData

FEATURE_OF_VARIABLE: Final = {"nodedb.strategies": features.STRATEGY_MODES}
"""The feature that a variable came with. The previous release knows all other variables."""


def known_everywhere(defaults: Mapping[str, str], cluster: ClusterData) -> dict[str, str]:
    """Return the values that any node of the cluster may be told of."""
    return {
        name: value
        for name, value in defaults.items()
        if name not in FEATURE_OF_VARIABLE or FEATURE_OF_VARIABLE[name].is_usable_in(cluster)
    }


def known_here(defaults: Mapping[str, str]) -> dict[str, str]:
    """Return the values of those that this release knows: the sender's may be a newer one."""
    return {name: value for name, value in defaults.items() if name in BY_NAME or "." in name}
