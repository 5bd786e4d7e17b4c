"""Reads the text of an extension's control file.

Source: PostgreSQL docs, "Extension Files", "Parameter Interaction via the Configuration File".
"""

from __future__ import annotations

import re
from typing import Any, Final, NamedTuple

from sql.errors import InvalidParameterValue, SqlError, SqlSyntaxError, UndefinedObject
from sql.types.base import NO_TYPMOD
from sql.types.catalog import BOOL
from sql.types.encodings.encoding import encoding_named
from sql.types.io import text_input

_LINE: Final = r"\s*(?:([\w.]++)\s*+=?+\s*('(?:[^'\\]|\\.|'')*'|[\w.:/+-]+)\s*)?(?:#.*)?"
_NAME: Final = r'\s*(?:"((?:[^"]|"")+)"|([^\s",]+))\s*'
_ESCAPES: Final = {"b": "\b", "f": "\f", "n": "\n", "r": "\r", "t": "\t"}
_PRIMARY_ONLY: Final = ("directory", "default_version")


class ExtensionControl(NamedTuple):
    """The parameters of a control file, under their names there."""

    default_version: str | None = None
    comment: str | None = None
    directory: str = ""
    encoding: str = "UTF8"
    module_pathname: str = ""
    requires: tuple[str, ...] = ()
    no_relocate: tuple[str, ...] = ()
    superuser: bool = True
    trusted: bool = False
    relocatable: bool = False
    schema: str | None = None


def parse_control(
    text: str, file_name: str, primary: ExtensionControl | None = None
) -> ExtensionControl:
    """Read a control file, or a secondary one that overrides ``primary``. Raises 42601, 22023."""
    values = {}
    for number, line in enumerate(text.split("\n"), 1):
        found = re.fullmatch(_LINE, line)
        if found is None:
            raise SqlSyntaxError(
                f'syntax error in file "{file_name}" line {number}',
                hint="Write each parameter on a line of its own, as name = 'value'.",
            )
        name, written = found.groups()
        if name is None:
            continue
        if name not in ExtensionControl._fields:
            raise SqlSyntaxError(f'unrecognized parameter "{name}" in file "{file_name}"')
        try:
            if primary is not None and name in _PRIMARY_ONLY:
                raise SqlSyntaxError(
                    f'parameter "{name}" cannot be set in a secondary extension control file'
                )
            values[name] = _value(name, _unquoted(written))
        except SqlError as error:
            error.add_context(f'line {number} of file "{file_name}"')
            raise
    control = (primary or ExtensionControl())._replace(**values)
    if control.relocatable and control.schema is not None:
        raise SqlSyntaxError(
            'parameter "schema" cannot be specified when "relocatable" is true',
            where=f'file "{file_name}"',
        )
    return control


def _unquoted(written: str) -> str:
    def meaning(escape: re.Match[str]) -> str:
        octal, letter = escape[1], escape[2] or "'"
        return chr(int(octal, 8)) if octal else _ESCAPES.get(letter, letter)

    if not written.startswith("'"):
        return written
    return re.sub(r"\\([0-7]{1,3})|\\(.)|''", meaning, written[1:-1]).partition("\0")[0]


def _value(name: str, text: str) -> Any:
    default = ExtensionControl._field_defaults[name]
    if isinstance(default, bool):
        try:
            return text_input(BOOL)(text, NO_TYPMOD)
        except SqlError:
            raise InvalidParameterValue(f'parameter "{name}" requires a Boolean value') from None
    if isinstance(default, tuple):
        if text.strip() and not re.fullmatch(f"{_NAME}(?:,{_NAME})*", text):
            raise InvalidParameterValue(f'parameter "{name}" must be a list of extension names')
        names = re.findall(_NAME, text)
        return tuple(quoted.replace('""', '"') or plain.lower() for quoted, plain in names)
    if name == "encoding" and encoding_named(text) is None:
        raise UndefinedObject(f'"{text}" is not a valid encoding name')
    return text
