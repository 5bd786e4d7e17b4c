"""The files of dictionaries, which the node reads: ``sql`` itself touches no disk."""

import re
from collections.abc import Callable
from typing import Final

from sql.errors import ConfigFileError, InvalidParameterValue
from sql.types.scalar_text import decode_utf8

_BASE_NAME: Final = re.compile("[a-z0-9_]*")
_readers: Final[list[Callable[[str], bytes]]] = []


def read_files_with(read: Callable[[str], bytes]) -> None:
    """Say how a file is read by its name; that raises OSError."""
    _readers[:] = [read]


def lines_of(base_name: str, extension: str, noun: str) -> list[str]:
    """Return the lines of a file; 22023, F0000."""
    if not _BASE_NAME.fullmatch(base_name):
        raise InvalidParameterValue(f'invalid text search configuration file name "{base_name}"')
    name = f"{base_name}.{extension}"
    if not _readers:
        raise ConfigFileError(
            f'could not open {noun} file "{name}": No such file or directory',
            hint="Start the node with --text-search-dir, the directory of such files.",
        )
    try:
        return decode_utf8(_readers[0](name)).split("\n")
    except OSError as error:
        raise ConfigFileError(f'could not open {noun} file "{name}": {error.strerror}') from None


def refuse_edited_file(
    base_name: str, extension: str, is_built_in: Callable[[list[str]], bool]
) -> None:
    """Raise F0000 if the directory has other content under the name of a built-in file.

    Such a file cannot take the built-in one's place, because stored keys rely on that.
    """
    name = f"{base_name}.{extension}"
    try:
        content = _readers[0](name) if _readers else None
    except OSError:
        return
    if content is not None and not is_built_in(decode_utf8(content).split("\n")):
        raise ConfigFileError(
            f'file "{name}" in --text-search-dir differs from the built-in one',
            detail="A built-in file cannot be replaced.",
            hint="Remove the file, or rename it and give its new name to a dictionary of your own.",
        )
