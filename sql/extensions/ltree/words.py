"""What lquery and ltxtquery say of one label: a word, and how it is compared."""

from typing import Final, NamedTuple

from sql.types.characters.unicode import lower

MODIFIERS: Final = "%@*"
"""By the parts between underscores, in any case, as a prefix; in the order of their output."""


class LabelWord(NamedTuple):
    """A label with some of ``MODIFIERS``."""

    text: str
    modifiers: str

    def __str__(self) -> str:
        """Write it as in a query."""
        return self.text + self.modifiers

    def matches(self, label: str) -> bool:
        """Tell whether a path's label is meant."""
        text, modifiers = self
        if "@" in modifiers:
            text, label = lower(text), lower(label)
        agrees = str.startswith if "*" in modifiers else str.__eq__
        if "%" not in modifiers:
            return agrees(label, text)
        parts = label.split("_")
        return all(any(agrees(part, each) for part in parts) for each in text.split("_") if each)


def read_word(text: str, start: int, end: int) -> tuple[LabelWord, int]:
    """Return the word of a label with the modifiers behind it, and the offset behind those."""
    at = end
    while at < len(text) and text[at] in MODIFIERS:
        at += 1
    given = text[end:at]
    return LabelWord(text[start:end], "".join([each for each in MODIFIERS if each in given])), at
