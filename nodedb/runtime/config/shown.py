"""A node's settings as others may see them: ``nodedb_internal.node_settings``."""

from __future__ import annotations

import dataclasses
from pathlib import Path
from typing import TYPE_CHECKING, Final

from nodedb.runtime.config.node_config import RELOADED_SETTINGS, NodeConfig

if TYPE_CHECKING:
    from collections.abc import Iterator

HIDDEN: Final = "(hidden)"
CONFIG_FILE: Final = "config"
SECRET_HASH: Final = "secret_hash"  # noqa: S105  the name of a row
ShownSetting = tuple[str, str | None, bool]
"""Name, value, and whether that is the default. A list gives one for each item."""


def shown_settings(config: NodeConfig) -> Iterator[ShownSetting]:
    """Yield the settings of the node of which a process has these."""
    if config.of_node is not None:
        reloaded = {name: getattr(config, name) for name in RELOADED_SETTINGS}
        config = dataclasses.replace(config.of_node, **reloaded)
    for field in dataclasses.fields(config):
        if field.metadata.get("is_setting", True):
            value = getattr(config, field.name)
            for item in (value or (None,)) if type(value) is tuple else (value,):
                yield field.name, _text(field.name, item), value == field.default
    yield CONFIG_FILE, _text(CONFIG_FILE, config.config_file), config.config_file is None


def _text(name: str, value: object) -> str | None:
    if value is None:
        return None
    if name.endswith("_token") or (name == "otlp_endpoint" and set("@?") & set(str(value))):
        return HIDDEN
    if isinstance(value, Path):
        return str(value.absolute())
    return str(value).lower() if isinstance(value, bool) else str(value)
