"""Functions that tell which extensions can be installed.

Source: PostgreSQL docs, "pg_available_extension_versions", "Extension Updates".
"""

from itertools import permutations
from typing import NamedTuple

from sql.catalog.packaging.extension_packages import ExtensionPackage, all_packages, find_package
from sql.functions.context import ExecutionContext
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
    comment: str | None


@implements("pg_available_extensions()", context=True)
def available_extensions(context: ExecutionContext) -> list[tuple[str, str | None, str | None]]:
    """List the name, the default version and the comment of every extension."""
    packages = all_packages(context.catalog.postgres)
    return [(each.name, each.control.default_version, each.control.comment) for each in packages]


@implements("pg_available_extension_versions()", context=True)
def available_versions(context: ExecutionContext) -> list[VersionRow]:
    """List every version that can be installed."""
    return [
        _version_row(package, path)
        for package in all_packages(context.catalog.postgres)
        for path in filter(None, map(package.installation_path, package.versions))
    ]


def _version_row(package: ExtensionPackage, path: tuple[str, ...]) -> VersionRow:
    """Describe the last version of a path. Updates change neither the schema nor the comment."""
    first, last = package.control_of(path[0]), package.control_of(path[-1])
    return VersionRow(
        package.name,
        path[-1],
        superuser=last.superuser,
        trusted=last.trusted,
        relocatable=last.relocatable,
        schema=first.schema,
        requires=ArrayValue(last.requires) if last.requires else None,
        comment=first.comment,
    )


@implements("pg_extension_update_paths(name)", context=True)
def _update_paths(context: ExecutionContext, name: str) -> list[tuple[str, str, str | None]]:
    package = find_package(name, context.catalog.postgres)
    paths = {start: package.update_paths(start) for start in package.versions}
    return [
        (start, end, "--".join(paths[start].get(end, ())) or None)
        for start, end in permutations(paths, 2)
    ]


@implements("pg_extension_config_dump(regclass,text)", context=True)
def _config_dump(context: ExecutionContext, table_id: int, condition: str) -> str:
    context.session.dump_with_extension(table_id, condition)
    return ""
