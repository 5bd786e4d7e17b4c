"""Finds the CDATA sections among the nodes of a result, which lxml gives as plain texts.

lxml tells which tag a text follows. The markup behind that tag then shows what the text is.
"""

import re
from collections.abc import Callable
from typing import Any, Final

from sql.types.scalars.xml import escaped, etree

OPENING: Final = "<![CDATA["
_TEXT_NODE: Final = re.compile(r"<!\[CDATA\[.*?]]>|[^<]+", re.DOTALL)
_BEFORE: Final = "preceding-sibling::node()"


class CdataSection(str):
    """The text of a CDATA section."""

    __slots__ = ()

    def markup(self) -> str:
        """Return the section as it is written."""
        return f"{OPENING}{self}]]>"


def mark_sections(nodes: list[Any], path: str, compute: Callable[[str], Any]) -> None:
    """Replace the sections among a path's nodes; ``compute`` evaluates in the path's context."""
    runs: dict[tuple[Any, bool], tuple[list[str], set[str]]] = {}
    for at, node in enumerate(nodes):
        text: Any = node
        if not isinstance(node, str) or text.is_attribute:
            continue
        key = text.getparent(), text.is_tail
        if key not in runs:
            pieces = _texts_behind(key[0], is_tail=text.is_tail)
            runs[key] = pieces, set(pieces)
        pieces, known = runs[key]
        is_section = CdataSection(text).markup() in known
        if is_section and escaped(text).replace("&#x0d;", "&#13;") in known:
            # Its neighbour says the same, so only its place can tell.
            before = f"({path})[{at + 1}]/{_BEFORE}"
            place = compute(f"count({before}) - count({before}[not(self::text())][1]/{_BEFORE})")
            is_section = pieces[int(place) - text.is_tail].startswith(OPENING)
        if is_section:
            nodes[at] = CdataSection(text)


def _texts_behind(element: Any, *, is_tail: bool) -> list[str]:
    """Return the markup of each text node between an element's start or end tag and the next."""
    markup = etree().tostring(element, encoding="unicode")
    at = markup.index(">") + 1
    if is_tail:
        at = len(etree().tostring(element, encoding="unicode", with_tail=False))
    pieces = []
    while found := _TEXT_NODE.match(markup, at):
        pieces.append(found[0])
        at = found.end()
    return pieces
