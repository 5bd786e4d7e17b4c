"""Each library that the source imports is declared, and has its reason in a decision record."""

import importlib.metadata
import re
import sys
import tomllib

from tests.lib.repository import python_files, text_of

PACKAGES = ("nodedb", "sql", "cluster")
PROJECT = tomllib.loads(text_of("pyproject.toml"))["project"]
IMPORT = re.compile(
    r"""^\s*(?:import (\w+)[\w.]*(?: as \w+)?(?:\s*\#.*)?$|from (\w+)[\w.]* import )"""
    r"""|\bimport_module\(f?"(\w+)""",
    re.M,
)
LOADED_BY_ITS_USER = {"pytest"}
"""Only pytest imports ``nodedb.pytest_plugin``."""


def name_of(requirement: str) -> str:
    return re.match(r"[\w.-]+", requirement)[0].lower().replace("_", "-")


def test_every_imported_library_is_declared() -> None:
    source = "\n".join(map(text_of, python_files(*PACKAGES)))
    imported = {"".join(groups) for groups in IMPORT.findall(source)}
    libraries = imported - {*sys.stdlib_module_names, *PACKAGES, *LOADED_BY_ITS_USER}
    assert {"lmdb", "lxml", "botocore"} <= libraries, "the pattern misses a way to import"
    extras = PROJECT["optional-dependencies"]
    declared = set(map(name_of, PROJECT["dependencies"] + extras["otel"] + extras["gis"]))
    # Not installed on every version of Python.
    providers = {"Stemmer": ["pystemmer"], **importlib.metadata.packages_distributions()}
    assert not {name for name in libraries if declared.isdisjoint(map(name_of, providers[name]))}


def test_every_dependency_has_a_reason() -> None:
    record = text_of("docs/adr/0011-dependencies.md")
    assert not [each for each in PROJECT["dependencies"] if f"**{name_of(each)}**" not in record]
