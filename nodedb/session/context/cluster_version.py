"""Refuses features that the cluster version does not allow yet, because older nodes lack them."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from sql.errors import (
    ObjectNotInPrerequisiteState,
)

if TYPE_CHECKING:
    from cluster.features import Feature
    from nodedb.session.context.node_services import NodeServices


def has_feature(node: NodeServices[Any], feature: Feature) -> bool:
    """Tell whether all nodes know a feature. A standalone node has every feature."""
    return feature.is_usable_in(node.metadata.cluster)


def require_feature(node: NodeServices[Any], feature: Feature, what: str) -> None:
    """Raise 55000 while older nodes may run. ``what`` names the refused thing in the message."""
    if not has_feature(node, feature):
        raise ObjectNotInPrerequisiteState(
            f"{what} needs cluster version {feature.version}",
            hint=f"When all nodes run this release: ALTER CLUSTER SET version = {feature.version}",
        )
