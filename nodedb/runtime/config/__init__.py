"""The settings of ``nodedb start``, as one frozen, typed ``NodeConfig``.

A flag overrides the environment, which overrides the TOML file. ``loading`` reports all faults at
once, each with its source. Session variables (``nodedb.session.variables``) and cluster settings
(``cluster.metadata.settings``) are defined elsewhere.

To add a setting:

1. Add a field to ``node_config.NodeConfig``, made by ``_setting`` from a default and a help text.
   Put the unit into its name. The field ``sql_addr``, for example, gives the flag ``--sql-addr``,
   the variable ``NODEDB_SQL_ADDR`` and the TOML key ``sql_addr``.
2. Reject bad values and combinations in ``nodedb.runtime.config.loading._check``, or in
   ``cluster_checks`` if they matter only to a cluster member.
3. If SIGHUP may change it, add it to ``RELOADED_SETTINGS`` and apply it in
   ``nodedb.server.reload``. If it is a secret, hide its value in ``shown``.
4. Add an entry to ``tests/e2e/test_every_setting.py``.
5. Run ``python tools/make_reference.py``, which rewrites docs/reference/settings.md.
"""

from nodedb.runtime.config.loading import ConfigFaults, load_config
from nodedb.runtime.config.node_config import NodeConfig

__all__ = ["ConfigFaults", "NodeConfig", "load_config"]
