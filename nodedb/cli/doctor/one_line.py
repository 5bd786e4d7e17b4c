"""Spells control characters in a report so that a copied command or name keeps its meaning."""

import re
import shlex
from typing import Final

from nodedb.cli.visible import visible

_SHELL_WORD: Final = re.compile(r"""(?:'[^']*'|"[^"]*"|[^ '"])+""")
_SQL_NAME: Final = re.compile(r'(?:"[^"]*")+')


def _is_plain(text: str) -> bool:
    return visible(text) == text and "\n" not in text and "\t" not in text


def command_line(command: str) -> str:
    """Return a command in which ``printf`` makes the words that cannot be shown."""
    return _SHELL_WORD.sub(lambda word: word[0] if _is_plain(word[0]) else _made(word[0]), command)


def _made(word: str) -> str:
    (value,) = shlex.split(word)
    body = value.rstrip("\n")  # A command substitution would drop these.
    escaped = "".join(
        char if _is_plain(char) else "".join(f"\\0{byte:03o}" for byte in char.encode())
        for char in body.replace("\\", "\\\\")
    )
    return f'"$(printf %b {shlex.quote(escaped)})"' + "$'\\n'" * (len(value) - len(body))


def prose_line(text: str) -> str:
    """Return a sentence in which such names have SQL's Unicode escapes."""
    return _SQL_NAME.sub(lambda name: name[0] if _is_plain(name[0]) else _escaped(name[0]), text)


def _escaped(name: str) -> str:
    chars = name.replace("\\", "\\\\")
    return "U&" + "".join(char if _is_plain(char) else f"\\{ord(char):04X}" for char in chars)
