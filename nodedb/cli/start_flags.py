"""The flags of ``nodedb start``, made of ``NodeConfig``; ``nodedb doctor`` takes them too."""

import argparse
from typing import Any, Final

from nodedb.runtime.config import ConfigFaults, NodeConfig
from nodedb.runtime.config.node_config import described_settings, field_names

_REPEATED: Final = ("set", "locality", "join", "insecure_network", "hba")


def add_start_flags(parser: argparse.ArgumentParser, *, is_hidden: bool = False) -> None:
    """Add ``--config``, and a flag for each setting; hidden ones are not in the help."""
    parser.add_argument("--config", metavar="FILE", help="TOML file of settings (or NODEDB_CONFIG)")
    described = described_settings()
    for name, type_name in field_names():
        flag = "--" + name.replace("_", "-")
        default, meaning = described[name]
        said = meaning.replace("`", "").replace("%", "%%")
        said += f" (default: {default})" if default else ""
        said = argparse.SUPPRESS if is_hidden else said
        if type_name == "bool":
            parser.add_argument(flag, action="store_const", const=True, default=None, help=said)
        elif name in _REPEATED:
            parser.add_argument(flag, action="append", metavar="VALUE", default=None, help=said)
        else:
            parser.add_argument(flag, metavar="VALUE", default=None, help=said)


def start_flags_of(arguments: argparse.Namespace) -> dict[str, Any]:
    """Return the flags by their settings' names; None for those that were not given."""
    return {name: getattr(arguments, name) for name, _ in field_names() if hasattr(arguments, name)}


def check_variables(config: NodeConfig) -> None:
    """Raise ConfigFaults for ``--set`` of what is no session variable or not one of its values."""
    from nodedb.session.variables.settings import Settings  # noqa: PLC0415  not needed to print a usage message
    from sql.errors import SqlError  # noqa: PLC0415

    settings = Settings({}, is_superuser=lambda: True)
    faults = []
    for name, value in config.variables.items():
        try:
            settings.check_node_default(name, value)
        except SqlError as error:
            faults.append(f"--set {name}={value}: {error.message}")
    if faults:
        raise ConfigFaults(faults)
