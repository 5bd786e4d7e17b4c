"""ALTER SYSTEM and pg_reload_conf(): defaults of variables for all nodes.

The values lie among the cluster's settings, where PostgreSQL has postgresql.auto.conf, and like
those of that file they are not in force before they are read
(``nodedb.session.context.system_defaults``).

Source: PostgreSQL docs, "ALTER SYSTEM", "Setting Parameters".
"""

from __future__ import annotations

import secrets
from typing import TYPE_CHECKING, Final

from cluster.metadata.command import Batch, Setting
from cluster.metadata.settings import RELOADED, SYSTEM_PREFIX
from nodedb.session.context.api import Result
from nodedb.session.context.system_defaults import written_defaults
from nodedb.session.variables.settings import BY_NAME, CHARACTERISTICS, ONLY_IN_CATALOG
from nodedb.session.variables.variable_values import join_values
from sql.errors import (
    CantChangeRuntimeParam,
    FeatureNotSupported,
    InsufficientPrivilege,
    InvalidParameterValue,
    ObjectNotInPrerequisiteState,
)

if TYPE_CHECKING:
    from nodedb.session.context.context import NodeContext, SessionContext
    from sql.ast.utility import AlterSystem

_NEVER_WRITTEN: Final = frozenset(
    (*CHARACTERISTICS, "role", "session_authorization", "seed", "random_seed", "allow_alter_system")
)
_FOLLOWED_BY_NODES: Final = frozenset(
    (
        "autovacuum",
        "autovacuum_analyze_scale_factor",
        "autovacuum_analyze_threshold",
        "autovacuum_naptime",
        "log_autovacuum_min_duration",
        "ssl",
    )
)
"""Of the variables that no session sets, those that a running node looks at again."""


async def alter_system(
    session: SessionContext, statement: AlterSystem, *, in_multi_statement: bool
) -> Result:
    """Write or remove a default.

    Errors: 25001, 42501, 42704, 22023, 55P02; 0A000 for what a node is told at its start.
    """
    session.require_no_block("ALTER SYSTEM", in_multi_statement=in_multi_statement)
    if session.settings.get("allow_alter_system") == "off":
        raise ObjectNotInPrerequisiteState("ALTER SYSTEM is not allowed in this environment")
    is_all = statement.name == "all" and statement.values is None
    if not session.catalog().is_superuser:
        what = "perform ALTER SYSTEM RESET ALL" if is_all else f'set parameter "{statement.name}"'
        raise InsufficientPrivilege(f"permission denied to {what}")
    node = session.node
    values: dict[str, str | None]
    if is_all:
        values = dict.fromkeys(written_defaults(node.metadata.cluster))
    else:
        values = {statement.name.lower(): _checked_value(session, statement)}
    if values:
        changes = tuple(Setting(0, SYSTEM_PREFIX + name, text) for name, text in values.items())
        await _propose(node, Batch(changes))
    return Result("ALTER SYSTEM")


async def reload_conf(node: NodeContext) -> bool:
    """Have all nodes read what is written; this one has when the call returns."""
    cluster = node.metadata.cluster
    if written_defaults(cluster) or (0, RELOADED) in cluster.settings:
        await _propose(node, Setting(0, RELOADED, secrets.token_hex(8)))
    return True


def _checked_value(session: SessionContext, statement: AlterSystem) -> str | None:
    """Return the text to keep, None to keep none."""
    name, settings = statement.name.lower(), session.settings
    variable = BY_NAME.get(name)
    if variable is None and name not in written_defaults(session.node.metadata.cluster):
        settings.checked(statement.name, "")  # It must be a valid name for a custom variable.
    if variable is not None and (variable.context == "internal" or name in _NEVER_WRITTEN):
        raise CantChangeRuntimeParam(f'parameter "{statement.name}" cannot be changed')
    if name in ONLY_IN_CATALOG:
        settings.check_node_default(name, "")  # It says where they can be set.
    if statement.values is None:
        return None
    text = join_values(name, statement.values)
    if "\n" in text:
        raise InvalidParameterValue("parameter value for ALTER SYSTEM must not contain a newline")
    checked = settings.checked(statement.name, text)
    is_of_node = variable is not None and variable.context in ("postmaster", "sighup")
    if is_of_node and name not in _FOLLOWED_BY_NODES:
        raise FeatureNotSupported(
            f'ALTER SYSTEM is not supported for parameter "{statement.name}"',
            hint="It is a setting of each node: see nodedb start --help.",
        )
    return checked


async def _propose(node: NodeContext, command: Batch | Setting) -> None:
    refusal = node.metadata.refusal(await node.propose_metadata(command))
    if refusal:
        raise ObjectNotInPrerequisiteState(refusal)
