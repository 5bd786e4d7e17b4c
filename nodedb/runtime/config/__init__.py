"""One typed settings object: TOML file < environment < flags.

Every fault is reported at once, with its source.

To add a setting:

1. A field of ``NodeConfig`` with its unit in its name: flag, variable and file key follow from it.
2. What contradicts other settings: ``nodedb.runtime.config.loading._check``.
3. An entry in ``tests/e2e/test_every_setting.py``; write ``docs/settings.md`` anew.
"""

from nodedb.runtime.config.loading import ConfigFaults, load_config
from nodedb.runtime.config.node_config import NodeConfig

__all__ = ["ConfigFaults", "NodeConfig", "load_config"]
