"""One typed settings object: TOML file < environment < flags.

Every fault is reported at once, with its source.
"""

from nodedb.config.loading import ConfigFaults, load_config
from nodedb.config.node_config import NodeConfig

__all__ = ["ConfigFaults", "NodeConfig", "load_config"]
