"""What can be installed: the bundled extensions, and those in the operator's directory (ADR 0124).

The node reads the directory, for ``sql`` itself touches no disk. A name from a client is only ever
compared with a listing, so it cannot lead to a file elsewhere.

Source: PostgreSQL docs, "Extension Files", "Extension Updates".
"""

from __future__ import annotations

import abc
import codecs
import re
from functools import cached_property
from itertools import pairwise
from typing import TYPE_CHECKING, Final, Protocol

from sql.catalog.packaging.control_files import ExtensionControl, parse_control
from sql.catalog.packaging.extensions import ALL_EXTENSIONS
from sql.errors import FeatureNotSupported, InvalidParameterValue, SqlError
from sql.types.encodings.encoding import encoding_named
from sql.versions import Change

if TYPE_CHECKING:
    from collections.abc import Collection

    from sql.versions import PostgresVersion

Step = tuple[str, ...]
"""What one script does: the version that it installs, or the two that it updates from and to."""


class ExtensionFiles(Protocol):
    """The operator's directory. Both methods raise SqlError."""

    @property
    def absence(self) -> str:
        """A sentence that tells where an extension was looked for in vain."""

    def names(self, folder: str) -> Collection[str]:
        """List the files of a folder; "" is the directory itself."""

    def read(self, folder: str, name: str) -> bytes:
        """Return the content of one of them."""


_directories: Final[list[ExtensionFiles]] = []


def find_extensions_in(*directories: ExtensionFiles) -> None:
    """Say where this process looks for extensions that are not bundled."""
    _directories[:] = directories


class ExtensionPackage(abc.ABC):
    """An extension's versions, and the ways from one to another."""

    def __init__(self, name: str, control: ExtensionControl) -> None:
        self.name = name
        self.control = control

    @cached_property
    @abc.abstractmethod
    def steps(self) -> list[Step]:
        """All that there are scripts for."""

    @abc.abstractmethod
    def control_of(self, version: str) -> ExtensionControl:
        """Return the parameters of one version."""

    @property
    def versions(self) -> list[str]:
        """Those that the catalogs list."""
        return list(dict.fromkeys(version for step in self.steps for version in step))

    def update_paths(self, start: str) -> dict[str, tuple[str, ...]]:
        """Return the shortest way to each version that can be reached, with both of its ends.

        Among equally short ways, the one wins whose last step comes from the first name.
        """
        updates = sorted(step for step in self.steps if len(step) == 2)
        paths: dict[str, tuple[str, ...]] = {start: (start,)}
        while further := [(old, new) for old, new in updates if old in paths and new not in paths]:
            for old, new in further:
                paths.setdefault(new, (*paths[old], new))
        return paths

    def installation_path(self, version: str) -> tuple[str, ...]:
        """Return the version to install and those to update to; () if there is no way."""
        starts = sorted((step[0] for step in self.steps if len(step) == 1), reverse=True)
        paths = (self.update_paths(start).get(version) for start in starts)
        return min(filter(None, paths), key=len, default=())


class BundledPackage(ExtensionPackage):
    """An extension that comes with nodedb. Each of its versions can be installed directly."""

    def __init__(self, name: str, postgres: PostgresVersion) -> None:
        known = self.known = ALL_EXTENSIONS[name]
        hidden = () if Change.EXTENSION_VERSIONS in postgres.changes else known.later.split()
        self._listed = [version for version in known.versions if version not in hidden]
        control = ExtensionControl(
            default_version=self._listed[-1],
            comment=known.comment,
            requires=known.requires,
            trusted=known.trusted,
            relocatable=known.has_module,
            schema=None if known.has_module else "pg_catalog",
        )
        super().__init__(name, control)

    @cached_property
    def steps(self) -> list[Step]:
        """All that can be asked for."""
        return [*((version,) for version in self.known.versions), *pairwise(self.known.versions)]

    def control_of(self, version: str) -> ExtensionControl:
        """Return the parameters, which are the same for all versions."""
        del version
        return self.control

    @property
    def versions(self) -> list[str]:
        """Those that the session's version of PostgreSQL has."""
        return self._listed


class ScriptPackage(ExtensionPackage):
    """An extension that is a control file and scripts."""

    def __init__(self, name: str, files: ExtensionFiles) -> None:
        self._files = files
        file_name = f"{name}.control"
        super().__init__(name, parse_control(self._text("", file_name), file_name))

    @cached_property
    def _file_names(self) -> Collection[str]:
        return self._files.names(self.control.directory)

    @cached_property
    def steps(self) -> list[Step]:
        """All that there are scripts for."""
        stems = sorted(name[:-4].split("--") for name in self._file_names if name.endswith(".sql"))
        return [tuple(step) for name, *step in stems if name == self.name and len(step) in (1, 2)]

    def control_of(self, version: str) -> ExtensionControl:
        """Return the parameters of one version, which a secondary control file may override."""
        file_name = f"{self.name}--{version}.control"
        if file_name not in self._file_names:
            return self.control
        return parse_control(self._text(self.control.directory, file_name), file_name, self.control)

    def script(self, step: Step) -> tuple[str, str]:
        """Return the name and the text of the file for one of ``steps``."""
        control, file_name = self.control_of(step[-1]), f"{self.name}--{'--'.join(step)}.sql"
        return file_name, self._text(control.directory, file_name, control.encoding)

    def _text(self, folder: str, file_name: str, encoding_name: str = "UTF8") -> str:
        data, encoding = self._files.read(folder, file_name), encoding_named(encoding_name)
        assert encoding is not None, encoding_name
        try:
            text = encoding.decode(data.removeprefix(codecs.BOM_UTF8))
        except SqlError as error:
            error.add_context(f'file "{file_name}"')
            raise
        return re.sub(r"\r\n?", "\n", text)


def _scripted() -> dict[str, ExtensionFiles]:
    """Return where each extension is that has a control file. A bundled one hides its namesake."""
    return {
        name: files
        for files in _directories
        for name, _, ending in sorted(each.rpartition(".") for each in files.names(""))
        if ending == "control" and name not in ALL_EXTENSIONS
        if "--" not in name and not name.startswith(".")
    }


def all_packages(postgres: PostgresVersion) -> list[ExtensionPackage]:
    """Return all that CREATE EXTENSION can name."""
    return [
        *(BundledPackage(name, postgres) for name in ALL_EXTENSIONS),
        *(ScriptPackage(name, files) for name, files in _scripted().items()),
    ]


def find_package(name: str, postgres: PostgresVersion) -> ExtensionPackage:
    """Return an extension by its name. Raises 22023, 0A000, and what reading it does."""
    check_name(name, "extension")
    if name in ALL_EXTENSIONS:
        return BundledPackage(name, postgres)
    if (files := _scripted().get(name)) is not None:
        return ScriptPackage(name, files)
    raise FeatureNotSupported(
        f'extension "{name}" is not available',
        detail=" ".join(each.absence for each in _directories),
        hint="An extension written in SQL must be in the --extension-dir of every node."
        f" These are bundled: {', '.join(sorted(ALL_EXTENSIONS))}.",
    )


def check_name(name: str, kind: str) -> None:
    """Raise 22023 for what cannot name an "extension" or a "version"."""
    faults = {
        "be empty": not name,
        'contain "--"': "--" in name,
        'begin or end with "-"': name != name.strip("-"),
        "contain directory separator characters": "/" in name,
    }
    if fault := next((text for text, is_so in faults.items() if is_so), ""):
        raise InvalidParameterValue(
            f'invalid extension {"version " * (kind == "version")}name: "{name}"',
            detail=f"{kind.capitalize()} names must not {fault}.",
        )
