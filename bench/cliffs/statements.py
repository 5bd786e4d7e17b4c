"""The statements of the benchmark, and the form of their files.

A comment names each statement, and perhaps the role that runs it. A name begins with its source.
"""

import re
from dataclasses import dataclass
from pathlib import Path
from typing import Final

FOLDER: Final = Path(__file__).with_name("sql")
RECORDED: Final = FOLDER / "recorded.sql"
KNOWN: Final = FOLDER / "known.sql"
INDEPENDENT: Final = FOLDER / "independent.sql"
_ENTRY: Final = re.compile(r"^-- (\w+\.\S+)(?: as (\w+))?\n(.*?);$", re.M | re.S)
_LITERAL: Final = re.compile(r"'(?:[^']|'')*'|-?\b\d+(?:\.\d+)?\b|\b(?:true|false)\b", re.I)
_LIST: Final = re.compile(r"(\?(?:::\w+)?)(?:,\s*\1)+")
_INNERMOST: Final = re.compile(r"\([^()]*\)")


@dataclass(frozen=True)
class Statement:
    """A statement. Where it has ORDER BY, that leaves no doubt about the order of its rows."""

    name: str
    text: str
    role: str = ""
    disguise: str = ""

    @property
    def source(self) -> str:
        """The ORM that has written it, "known" or "independent"."""
        return self.name.partition(".")[0]

    @property
    def title(self) -> str:
        """Its name, with the disguise and the role that it has."""
        disguise = f" ({self.disguise})" if self.disguise else ""
        role = f" as {self.role}" if self.role not in ("", self.disguise) else ""
        return self.name + disguise + role

    @property
    def shape(self) -> str:
        """Its text without the literals, and without the lengths of their lists."""
        return " ".join(_LIST.sub(r"\1", _LITERAL.sub("?", self.text)).split())

    @property
    def is_ordered(self) -> bool:
        """Whether it has an ORDER BY outside all parentheses."""
        text, removed = self.shape, 1
        while removed:
            text, removed = _INNERMOST.subn("", text)
        return "ORDER BY" in text.upper()

    def __str__(self) -> str:
        return f"-- {self.title}\n{self.text};"


def all_statements() -> list[Statement]:
    """Return the known cases, what the ORMs have written, and the independent statements."""
    entries = _ENTRY.findall(KNOWN.read_text() + RECORDED.read_text() + INDEPENDENT.read_text())
    return [Statement(name, text, role) for name, role, text in entries]
