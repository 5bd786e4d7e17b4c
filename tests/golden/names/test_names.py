"""Names and orders that are format or interface, though they look like mere identifiers.

Moving a class is safe. Renaming one whose tag is its name, or reordering the fields of a struct,
makes stores, backups and the messages of other releases unreadable. Each list below is recorded in
a file beside this one. ``GOLDEN_REWRITE=1`` records them again; read the diff as a change of format.
"""

import enum
import functools
import importlib
import os
import pkgutil
import re
from collections.abc import Callable, Iterator
from pathlib import Path, PurePath

import msgspec
import pytest

from nodedb.cli.doctor.findings import CheckList
from nodedb.runtime.suspension_classes import NAMES, class_of_file
from sql.ast import utility
from sql.programs import command_tags
from tests.lib.repository import ROOT, python_files, text_of

PACKAGES = ("nodedb", "sql", "cluster")


@functools.cache
def definitions() -> list[object]:
    """Return the classes that the modules define, and doctor's lists of checks."""
    names = [
        module.name
        for package in PACKAGES
        for module in pkgutil.walk_packages([str(ROOT / package)], f"{package}.")
        if not module.name.endswith("__main__")
    ]
    return list(
        dict.fromkeys(
            value
            for name in names
            for value in vars(importlib.import_module(name)).values()
            if isinstance(value, CheckList)
            or (isinstance(value, type) and value.__module__ == name)
        )
    )


def classes(base: type) -> list[type]:
    return [kind for kind in definitions() if isinstance(kind, type) and issubclass(kind, base)]


def encoded_names() -> Iterator[str]:
    """The strings that msgspec writes: tags, the keys of maps, and the values of enums.

    A struct that only lives in memory is listed too, because nothing tells it from the others.
    """
    annotations = set()
    for kind in classes(msgspec.Struct):
        config = kind.__struct_config__
        if isinstance(config.tag, str):
            yield f"tag {config.tag}"
        if not config.array_like and kind.__struct_encode_fields__:
            yield f"keys {' '.join(kind.__struct_encode_fields__)}"
        annotations.update(re.findall(r"\w+", str(kind.__annotations__)))
    for kind in classes(enum.Enum):
        if kind.__name__ in annotations:
            yield f"values {', '.join(repr(member.value) for member in kind)}"


def field_orders() -> Iterator[str]:
    """Structs that are written as arrays. Their names are free, but not their numbers and order."""
    for kind in classes(msgspec.Struct):
        config = kind.__struct_config__
        number = f" = {config.tag}" if isinstance(config.tag, int) else ""
        if config.array_like or number:
            yield f"{kind.__name__}{number}: {' '.join(kind.__struct_fields__)}".rstrip()


def public_names() -> Iterator[str]:
    """What users see and select by: loggers, doctor's checks, command tags and trace spans."""
    for name in python_files(*PACKAGES):
        for logger in re.findall(r'getLogger\("((?:nodedb|cluster)[\w.]*)"', text_of(name)):
            yield f"logger {logger}"
    for value in definitions():
        if isinstance(value, CheckList):
            yield from (f"check {name}" for name in value.by_name)
    for kind in classes(msgspec.Struct):
        if kind.__module__ == utility.__name__ and kind not in command_tags._TAGS:
            yield f"command {kind.__name__.upper()}"
        if re.fullmatch(r"nodedb\.kv\.[\w.]*request\w*", kind.__module__):
            yield f"span {kind.__name__}"


def suspension_classes() -> Iterator[str]:
    """The class of each folder, and of each file that has another one than its folder."""
    definitions()  # A node has imported what it runs, and finds the declarations in memory.

    def class_of(path: PurePath) -> str:
        return NAMES[class_of_file(str(ROOT / path))]

    for file in map(PurePath, python_files(*PACKAGES)):
        if file.name == "__init__.py":
            yield f"{file.parent}/ {class_of(file)}"
        elif class_of(file) != class_of(file.with_name("__init__.py")):
            yield f"{file} {class_of(file)}"


@pytest.mark.parametrize("lines", [encoded_names, field_orders, public_names, suspension_classes])
def test_names_are_as_recorded(lines: Callable[[], Iterator[str]]) -> None:
    path = Path(__file__).with_name(f"{lines.__name__}.txt")
    actual = sorted(set(lines()))
    if os.environ.get("GOLDEN_REWRITE") == "1":
        path.write_text("".join(f"{line}\n" for line in actual), encoding="utf-8")
    assert actual == path.read_text(encoding="utf-8").splitlines()
