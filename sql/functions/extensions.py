"""Functions that tell which extensions can be installed.

Source: PostgreSQL docs, "pg_available_extension_versions", "Extension Updates".
"""

from itertools import permutations
from typing import NamedTuple

from sql.errors import FeatureNotSupported
from sql.functions.descriptions import ALL_EXTENSIONS
from sql.functions.implementation import implements
from sql.types.array import ArrayValue


class VersionRow(NamedTuple):
    """A row of pg_available_extension_versions()."""

    name: str
    version: str
    superuser: bool
    trusted: bool
    relocatable: bool
    schema: str | None
    requires: ArrayValue | None
    comment: str


@implements("pg_available_extensions()")
def _available() -> list[tuple[str, str, str]]:
    return [(name, each.version, each.comment) for name, each in ALL_EXTENSIONS.items()]


@implements("pg_available_extension_versions()")
def available_versions() -> list[VersionRow]:
    """List every version of every extension."""
    return [
        VersionRow(
            name,
            version,
            superuser=True,
            trusted=each.trusted,
            relocatable=each.has_module,
            schema=None if each.has_module else "pg_catalog",
            requires=ArrayValue(each.requires) if each.requires else None,
            comment=each.comment,
        )
        for name, each in ALL_EXTENSIONS.items()
        for version in each.versions
    ]


@implements("pg_extension_update_paths(name)")
def _update_paths(name: str) -> list[tuple[str, str, str | None]]:
    if name not in ALL_EXTENSIONS:
        raise FeatureNotSupported(f'extension "{name}" is not available')
    versions = ALL_EXTENSIONS[name].versions
    return [
        (versions[start], versions[end], "--".join(versions[start : end + 1]) or None)
        for start, end in permutations(range(len(versions)), 2)
    ]


@implements("pg_extension_config_dump(regclass,text)")
def _config_dump(_table: int, _condition: str) -> None:
    raise FeatureNotSupported(
        "pg_extension_config_dump() can only be called from an SQL script executed by"
        " CREATE EXTENSION"
    )
