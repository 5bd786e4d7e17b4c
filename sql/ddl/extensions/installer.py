"""CREATE EXTENSION and ALTER EXTENSION UPDATE: which scripts run, and what must be there first.

Source: PostgreSQL docs, "CREATE EXTENSION", "Installing Extensions Using Update Scripts".
"""

from __future__ import annotations

from functools import reduce
from itertools import pairwise
from typing import TYPE_CHECKING

from msgspec.structs import replace

from sql.ast.ddl import CreateSchema
from sql.catalog.packaging.extension_packages import (
    BundledPackage,
    ScriptPackage,
    check_name,
    find_package,
)
from sql.catalog.packaging.extensions import Extension
from sql.ddl.extensions.extensions import (
    find_extension,
    home_schema,
    owned_extension,
    refuse_system_relations,
)
from sql.ddl.extensions.members import current, opened, with_privileges_of
from sql.ddl.extensions.modules import fill_tables, install_bundled, update_module
from sql.ddl.extensions.scripts import prepare_script
from sql.errors import (
    DuplicateObject,
    FeatureNotSupported,
    InsufficientPrivilege,
    InvalidParameterValue,
    InvalidRecursion,
    UndefinedObject,
)

if TYPE_CHECKING:
    from sql.ast.ddl import CreateExtension
    from sql.ast.extensions import UpdateExtension
    from sql.catalog.packaging.extension_packages import ExtensionPackage, Step
    from sql.ddl.environment import DdlEnvironment
    from sql.ddl.extensions.modules import Execute


async def create_extension(
    env: DdlEnvironment, statement: CreateExtension, execute: Execute
) -> str:
    """CREATE EXTENSION; ``execute`` runs the statements of a bundled one."""
    name = statement.name
    if find_extension(env, name) is not None:
        error = DuplicateObject(f'extension "{name}" already exists')
        if not statement.if_not_exists:
            raise error
        env.notice("NOTICE", error.sqlstate, f"{error.message}, skipping")
    elif env.overlay.open_extension_id:
        raise FeatureNotSupported("nested CREATE EXTENSION is not supported")
    else:
        installer = _Installer(env, execute, statement.schema, cascade=statement.cascade)
        await installer.create(name, statement.version)
    return "CREATE EXTENSION"


async def update_extension(
    env: DdlEnvironment, statement: UpdateExtension, execute: Execute
) -> None:
    """ALTER EXTENSION UPDATE, by the fewest scripts."""
    if env.overlay.open_extension_id:
        raise FeatureNotSupported("nested ALTER EXTENSION is not supported")
    name, extension = statement.name, owned_extension(env, statement.name)
    package = find_package(name, env.catalog.postgres)
    old, new = extension.shown_version, _wanted_version(package, statement.version)
    if new == old:
        env.notice("NOTICE", "00000", f'version "{new}" of extension "{name}" is already installed')
    elif path := package.update_paths(old).get(new):
        await _Installer(env, execute).update(package, extension, path)
    else:
        raise InvalidParameterValue(
            f'extension "{name}" has no update path from version "{old}" to version "{new}"'
        )


def _wanted_version(package: ExtensionPackage, asked: str | None) -> str:
    version = package.control.default_version if asked is None else asked
    if version is None:
        raise InvalidParameterValue("version to install must be specified")
    check_name(version, "version")
    return version


class _Installer:
    """The work of one statement. ``schema`` and ``cascade`` hold for required extensions too."""

    def __init__(
        self, env: DdlEnvironment, execute: Execute, schema: str = "", *, cascade: bool = False
    ) -> None:
        self._env = env
        self._execute = execute
        self._schema = schema
        self._cascade = cascade
        self._start = env.overlay.mark()
        self._begun: set[str] = set()

    async def create(self, name: str, asked: str | None = None) -> Extension:
        """Install an extension that the database lacks."""
        env = self._env
        self._begun.add(name)
        package = find_package(name, env.catalog.postgres)
        is_built_in = isinstance(package, BundledPackage) and not package.known.has_module
        version = _wanted_version(package, None if is_built_in else asked)
        if not (path := package.installation_path(version)):
            raise InvalidParameterValue(
                f'extension "{name}" has no installation script nor update path'
                f' for version "{version}"'
            )
        first = path[0]
        home_id = 0 if is_built_in else await self._home(package, first)
        required = await self._get_ready(package, first, "create")
        member_ids: tuple[int, ...] = ()
        if isinstance(package, BundledPackage):
            member_ids = await install_bundled(
                env, name, version, home_id, required, execute=self._execute
            )
        extension = Extension(
            id=env.overlay.allocate_id(),
            name=name,
            owner=env.catalog.user_id,
            database_id=env.catalog.database_id,
            comment=package.control_of(first).comment or "",
            member_ids=member_ids,
            home_id=home_id,
        )
        if home_id:
            members = filter(None, map(env.overlay.get, member_ids))
            extension = reduce(with_privileges_of, members, extension)
        extension = await self._take(package, extension, (first,), required)
        return await self.update(package, extension, path)

    async def update(
        self, package: ExtensionPackage, extension: Extension, path: tuple[str, ...]
    ) -> Extension:
        """Lead an extension from the first of some versions to the last."""
        for step in pairwise(path):
            required = await self._get_ready(package, step[-1], "update")
            extension = await self._take(package, extension, step, required)
        return extension

    async def _take(
        self, package: ExtensionPackage, extension: Extension, step: Step, required: list[Extension]
    ) -> Extension:
        """Note the version that a step leads to, and run its script."""
        env, control = self._env, package.control_of(step[-1])
        extension = replace(
            extension,
            installed_version=step[-1],
            required_ids=tuple(each.id for each in required),
            is_fixed=not control.relocatable,
            pinned_ids=tuple(each.id for each in required if each.name in control.no_relocate),
        )
        env.overlay.put(extension)
        with opened(env.overlay, extension):
            if isinstance(package, ScriptPackage):
                script = prepare_script(env, package, step, extension.home_id, required)
                await env.run_extension_script(script, self._start)
            elif len(step) > 1:
                await update_module(env, extension, required, self._execute)
            else:
                await fill_tables(env, extension, self._start)
        extension = current(env.overlay, extension.id)
        refuse_system_relations(env, extension)
        return extension

    async def _home(self, package: ExtensionPackage, version: str) -> int:
        """Return the extension's schema. One that its control file names is made if need be."""
        fixed = package.control_of(version).schema
        if fixed is None:
            return home_schema(self._env, self._schema)
        if self._schema:
            home_schema(self._env, self._schema)  # It must exist, even if it is not used.
        if self._schema not in ("", fixed) and not self._cascade:
            raise FeatureNotSupported(
                f'extension "{package.name}" must be installed in schema "{fixed}"'
            )
        if self._env.catalog.schema_id(fixed) is None:
            await self._execute(CreateSchema(fixed), self._env)
        return home_schema(self._env, fixed)

    async def _get_ready(
        self, package: ExtensionPackage, version: str, verb: str
    ) -> list[Extension]:
        """Return what a version requires, and check that the role may "create" or "update" it."""
        env, name, control = self._env, package.name, package.control_of(version)
        required = [await self._required(each, name) for each in control.requires]
        is_trusted = control.trusted and "C" in env.catalog.database_privileges()
        if control.superuser and not (env.catalog.is_superuser or is_trusted):
            must = (
                "have CREATE privilege on current database" if control.trusted else "be superuser"
            )
            raise InsufficientPrivilege(
                f'permission denied to {verb} extension "{name}"',
                hint=f"Must {must} to {verb} this extension.",
            )
        return required

    async def _required(self, name: str, needed_by: str) -> Extension:
        if found := find_extension(self._env, name):
            return found
        if not self._cascade:
            hint = "Use CREATE EXTENSION ... CASCADE to install required extensions too."
            raise UndefinedObject(
                f'required extension "{name}" is not installed', hint=hint if self._begun else ""
            )
        if name in self._begun:
            raise InvalidRecursion(
                f'cyclic dependency detected between extensions "{name}" and "{needed_by}"'
            )
        self._env.notice("NOTICE", "00000", f'installing required extension "{name}"')
        return await self.create(name)
