"""Reading and checking the settings of ``nodedb start``.

Each field has a flag (``--sql-addr``), a variable (``NODEDB_SQL_ADDR``) and a TOML key
(``sql_addr``), all derived from its name. Later sources win: built-in default, TOML file,
environment, flag. Lists are comma-separated in flags and variables. Nothing is guessed: what does
not read as its type is a fault, and all faults are reported together.
"""

from __future__ import annotations

import re
from ipaddress import ip_network
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final

from cluster.membership.address import MalformedAddress, parse_advertised
from nodedb.runtime.config.cluster_checks import cluster_faults, pinned_cluster_id
from nodedb.runtime.config.hba import rule_faults
from nodedb.runtime.config.node_config import PROCESSES_MAX, Address, NodeConfig, field_names

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Mapping, Sequence


class ConfigFaults(Exception):
    """Everything wrong with the settings. An operator acts; the command exits with 2."""

    def __init__(self, faults: Sequence[str], config: NodeConfig | None = None) -> None:
        """``config``: the settings as they were read, if each of them could be."""
        super().__init__("\n".join(faults))
        self.faults = tuple(faults)
        self.config = config


def _parse_address(text: str) -> Address:
    host, separator, port = text.rpartition(":")
    host = host.removeprefix("[").removesuffix("]")
    if not separator or not host or not port.isascii() or not port.isdigit() or int(port) > 65535:
        raise ValueError("expected HOST:PORT")
    return Address(host, int(port))


def _parse_list(value: Any) -> tuple[str, ...]:
    if isinstance(value, str):
        return tuple(item.strip() for item in value.split(",") if item.strip())
    if isinstance(value, (list, tuple)) and all(isinstance(item, str) for item in value):
        return tuple(part for item in value for part in _parse_list(item))
    raise ValueError("expected a list of texts")


def _parse_bool(value: Any) -> bool:
    if isinstance(value, bool):
        return value
    if isinstance(value, str) and value.lower() in ("true", "yes", "on", "1"):
        return True
    if isinstance(value, str) and value.lower() in ("false", "no", "off", "0", ""):
        return False
    raise ValueError("expected true or false")


def _parse_int(value: Any) -> int:
    if isinstance(value, bool) or not isinstance(value, (int, str)):
        raise ValueError("expected a whole number")
    try:
        number = int(value)
    except ValueError:
        raise ValueError("expected a whole number") from None
    if number < 0:
        raise ValueError("must not be negative")
    return number


def _parse_text(value: Any) -> str:
    if not isinstance(value, str):
        raise ValueError("expected a text")
    return value


_PARSERS: Final[dict[str, Callable[[Any], Any]]] = {
    "Path": lambda value: Path(_parse_text(value)),
    "Address": lambda value: _parse_address(_parse_text(value)),
    "tuple[str, ...]": _parse_list,
    "bool": _parse_bool,
    "int": _parse_int,
    "str": _parse_text,
}
_EVERYWHERE: Final = ("0.0.0.0", "::")  # noqa: S104  what is refused without an address to advertise
_AUTOMATIC: Final = ("processes", "num_groups")
_CHOICES: Final = {"role": ("voter", "replica"), "log_format": ("text", "json")}


def load_config(
    flags: Mapping[str, Any], environment: Mapping[str, str], config_file: str | None
) -> NodeConfig:
    """Merge the sources. Raises ConfigFaults naming every bad value with where it came from."""
    faults: list[str] = []
    values: dict[str, Any] = {}
    path = config_file or environment.get("NODEDB_CONFIG")
    sources = [*_toml_source(path, faults), *_environment_source(environment), *_flag_source(flags)]
    types = dict(field_names())
    for name, value, source in sources:
        if name not in types:
            faults.append(f"{source}: unknown setting {name!r}")
            continue
        try:
            values[name] = _parse(name, types[name], value)
        except ValueError as error:
            faults.append(f"{source}: {name} = {value!r}: {error}")
    if "store" not in values and not any(" store = " in fault for fault in faults):
        faults.append("--store is required (or NODEDB_STORE, or store in the configuration file)")
    if faults:
        raise ConfigFaults(faults)
    config = NodeConfig(**values, config_file=None if path is None else Path(path))
    faults = _check(config)
    if faults:
        raise ConfigFaults(faults, config)
    return config


def _parse(name: str, type_name: str, value: Any) -> Any:
    if name in _AUTOMATIC and value == "auto":
        return 0
    parsed = _PARSERS[type_name](value)
    if name == "set":
        return tuple(_with_commas(value))
    if name in _CHOICES and parsed not in _CHOICES[name]:
        raise ValueError(f"expected one of {', '.join(_CHOICES[name])}")
    return parsed


def _with_commas(value: str | Sequence[str]) -> Iterator[str]:
    """Yield each ``name=value``: a comma ends one only before another, as values may be lists."""
    for text in (value,) if isinstance(value, str) else value:
        parts = re.split(r",(?=[^,]*=)", text)
        yield from filter(None, (part.strip().strip(",").strip() for part in parts))


def _toml_source(path: str | None, faults: list[str]) -> list[tuple[str, Any, str]]:
    if path is None:
        return []
    import tomllib  # noqa: PLC0415  most nodes start without a file

    try:
        with open(path, "rb") as file:
            table = tomllib.load(file)
    except OSError as error:
        faults.append(f"{path}: {error.strerror}")
        return []
    except tomllib.TOMLDecodeError as error:
        faults.append(f"{path}: {error}")
        return []
    return [(name.replace("-", "_"), value, path) for name, value in table.items()]


def _environment_source(environment: Mapping[str, str]) -> list[tuple[str, Any, str]]:
    names = {f"NODEDB_{name.upper()}": name for name, _ in field_names()}
    return [(names[key], value, key) for key, value in environment.items() if key in names]


def _flag_source(flags: Mapping[str, Any]) -> list[tuple[str, Any, str]]:
    return [
        (name, value, f"--{name.replace('_', '-')}")
        for name, value in flags.items()
        if value is not None
    ]


def _check(config: NodeConfig) -> list[str]:
    """Return the faults that concern several settings at once."""
    faults = []
    for name in ("sql", "http", "rpc"):
        address: Address = getattr(config, f"{name}_addr")
        advertised: Address | None = getattr(config, f"advertise_{name}")
        if advertised is not None:
            try:
                parse_advertised(str(advertised))
            except MalformedAddress as error:
                faults.append(f"--advertise-{name} {error}")
        elif address.host in _EVERYWHERE:
            faults.append(
                f"--{name}-addr {address} listens everywhere: give --advertise-{name} HOST:PORT"
            )
    for network in config.insecure_network:
        try:
            ip_network(network)
        except ValueError as error:
            faults.append(f"--insecure-network {network}: {error}")
    if config.insecure_network and not config.insecure:
        faults.append("--insecure-network needs --insecure")
    if config.extension_dir is not None and not config.extension_dir.is_dir():
        faults.append(f"--extension-dir {config.extension_dir}: not a directory")
    if config.container not in {None, "docker", "compose", "kubernetes"}:
        faults.append(f"--container {config.container}: expected docker, compose or kubernetes")
    has_certificates = config.certs_dir is not None
    faults += rule_faults(
        config.hba, has_certificates=has_certificates, is_insecure=config.insecure
    )
    if (config.processes or 0) > PROCESSES_MAX:
        faults.append(f"--processes {config.processes}: expected 1 to {PROCESSES_MAX}, or auto")
    if config.wal_segment_bytes < 1 << 20:
        faults.append("wal_segment_bytes must be at least 1 MiB")
    faults.extend(f"--set {item}: expected name=value" for item in config.set if "=" not in item)
    try:
        pinned_cluster_id(config)
    except ValueError as error:
        faults.append(str(error))
    if config.is_clustered:
        faults.extend(cluster_faults(config))
    return faults
