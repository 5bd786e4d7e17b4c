"""Affix files, in Ispell's format and in Hunspell's, as far as PostgreSQL reads them.

Source: PostgreSQL docs, "Ispell Dictionary"; hunspell(5).
"""

import re
from typing import Final, NamedTuple

from sql.errors import ConfigFileError, InvalidRegularExpression
from sql.types.characters.unicode import lower

BEGINS: Final = 1
CONTINUES: Final = 2
ENDS: Final = 4
ANYWHERE: Final = BEGINS | CONTINUES | ENDS
ONLY_IN_COMPOUND: Final = 8
_PERMITTED: Final = 16
FORBIDDEN: Final = 32
"""All of these say where in a compound word a word or affix may stand."""
_PLACES: Final = {
    "COMPOUNDFLAG": ANYWHERE,
    "COMPOUNDBEGIN": BEGINS,
    "COMPOUNDMIDDLE": CONTINUES,
    "COMPOUNDLAST": ENDS,
    "COMPOUNDEND": ENDS,
    "ONLYINCOMPOUND": ONLY_IN_COMPOUND,
    "COMPOUNDPERMITFLAG": _PERMITTED,
    "COMPOUNDFORBIDFLAG": FORBIDDEN,
}
_NUMBER_MAX: Final = 1 << 16
_HUNSPELL_STARTS: Final = ("COMPOUNDFLAG", "COMPOUNDMIN", "PFX", "SFX")
_ISPELL_FLAG: Final = re.compile(r"flag\s*([*~]?)\\?(.)(?:[#:\s]|$)", re.IGNORECASE)
_ISPELL_RULE: Final = re.compile(r"([^>]+)>(?:-([^,]*),)?-?([^-,]*)")


class Affix(NamedTuple):
    """A word with ``flag`` that meets ``condition`` may lose ``stripped`` and gain ``added``."""

    flag: str
    stripped: str
    added: str
    condition: str
    is_crossed: bool
    """Whether a prefix and a suffix may be combined."""
    places: int


class Affixes:
    """One file's rules, by what they add."""

    def __init__(self, lines: list[str]) -> None:
        self.prefixes: dict[str, list[Affix]] = {}
        self.suffixes: dict[str, list[Affix]] = {}
        self._places: dict[str, int] = {}
        self._form = "default"
        self._aliases: list[str] = []
        self._patterns: dict[tuple[str, bool], re.Pattern[str]] = {}
        if any(line.startswith(_HUNSPELL_STARTS) for line in lines):
            self._read_hunspell([line.split() for line in lines if line[:1].strip(" \t\r#")])
        else:
            self._read_ispell(lines)

    @property
    def has_compounds(self) -> bool:
        """Whether words may be made of others."""
        return bool(self._places)

    def unaliased(self, written: str) -> str:
        """Return the flags that a number stands for, if the file has such numbers."""
        if not self._aliases or not written:
            return written
        if not written.isdecimal() or int(written[:9]) >= len(self._aliases):
            raise ConfigFileError(f'invalid affix alias "{written}"')
        return self._aliases[int(written)]

    def flags_in(self, written: str) -> frozenset[str]:
        """Split flags."""
        if self._form == "default":
            return frozenset(written)
        if self._form == "long":
            if len(written) % 2:
                raise ConfigFileError(f'invalid affix flag "{written[-1]}" with "long" flag value')
            return frozenset(written[at : at + 2] for at in range(0, len(written), 2))
        numbers = written.split(",") if written else []
        if not all(each.isdecimal() for each in numbers):
            raise ConfigFileError(f'invalid affix flag "{written}"')
        if any(int(each[:9]) > _NUMBER_MAX for each in numbers):
            raise ConfigFileError(f'affix flag "{written}" is out of range')
        return frozenset(numbers)

    def places_of(self, flags: frozenset[str]) -> int:
        """Return where in a compound word something with these flags may stand."""
        places = 0
        for flag in flags & self._places.keys():
            places |= self._places[flag]
        return _completed(places)

    def meets(self, word: str, affix: Affix, *, is_suffix: bool) -> bool:
        """Tell whether a word meets the condition of an affix."""
        return self._patterns[affix.condition, is_suffix].search(word) is not None

    def _add(self, affix: Affix, *, is_suffix: bool) -> None:
        condition = affix.condition
        if (condition, is_suffix) not in self._patterns:
            try:
                pattern = re.compile(f"(?:{condition})$" if is_suffix else f"^(?:{condition})")
            except re.error as error:
                raise InvalidRegularExpression(f"invalid regular expression: {error.msg}") from None
            self._patterns[condition, is_suffix] = pattern
        (self.suffixes if is_suffix else self.prefixes).setdefault(affix.added, []).append(affix)

    def _read_hunspell(self, rows: list[list[str]]) -> None:
        for key, value, *_ in (row for row in rows if len(row) > 1):
            if key in _PLACES:
                self._places[value] = self._places.get(value, 0) | _PLACES[key]
            elif key == "FLAG":
                if value not in ("default", "long", "num"):
                    raise ConfigFileError(
                        'Ispell dictionary supports only "default", "long", and "num" flag values'
                    )
                self._form = value
            elif key == "AF":
                self._aliases.append(value if self._aliases else "")  # The first is their count.
        is_crossed = False
        for key, flag, stripped, written, *rest in (row for row in rows if len(row) > 3):
            if key not in ("PFX", "SFX"):
                continue
            if not rest:
                is_crossed = stripped in ("Y", "y")
                continue
            added, _, more = written.partition("/")
            affix = Affix(
                flag,
                lower(stripped) * (stripped != "0"),
                lower(added) * (added != "0"),
                lower(rest[0]),
                is_crossed,
                self.places_of(self.flags_in(self.unaliased(more))),
            )
            self._add(affix, is_suffix=key == "SFX")

    def _read_ispell(self, lines: list[str]) -> None:
        section = flag = kind = ""
        for line in lines:
            words = line.partition("#")[0].split()
            first = words[0].lower() if words else ""
            if first == "compoundwords" and len(words) > 2:
                self._places[words[2][-1]] = ANYWHERE
            elif first in ("prefixes", "suffixes"):
                section = first
            elif found := _ISPELL_FLAG.match(line):
                kind, flag = found.groups()
            elif section and words:
                rule = _ISPELL_RULE.fullmatch(lower("".join(words)))
                if rule is None:
                    raise ConfigFileError("syntax error")
                places = _completed(ONLY_IN_COMPOUND) if kind == "~" else 0
                affix = Affix(flag, rule[2] or "", rule[3], rule[1], kind == "*", places)
                self._add(affix, is_suffix=section == "suffixes")


def _completed(places: int) -> int:
    """Let what is meant for compound words stand anywhere in them, unless it says where."""
    is_open = places & (ONLY_IN_COMPOUND | _PERMITTED) and not places & ANYWHERE
    return places | ANYWHERE if is_open else places
