"""The values that a node's sessions begin with."""

from __future__ import annotations

from typing import TYPE_CHECKING

from nodedb.runtime.config.node_facts import node_facts
from nodedb.session.variables.settings import BY_NAME

if TYPE_CHECKING:
    from nodedb.runtime.config import NodeConfig


def session_defaults(config: NodeConfig, sql_port: int) -> dict[str, str]:
    """Return what the operator has set, and the node's facts."""
    given = {k: v for k, v in config.variables.items() if k.lower() in BY_NAME}
    # As initdb writes it into PostgreSQL's configuration.
    own = {"default_text_search_config": "pg_catalog.english"}
    return {**own, **given, **node_facts(config, sql_port)}
