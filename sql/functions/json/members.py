"""The members of JSON containers, kept for the few texts that are asked again and again.

A loop over the elements of a document passes the same text each time. Reading it anew would make
the loop quadratic, where PostgreSQL finds a member of ``jsonb`` directly.

A call may be suspended anywhere, so each change of the two tables is one operation, and an entry is
checked against the text before it is used.
"""

from typing import Final

import msgspec

Members = dict[str, msgspec.Raw] | list[msgspec.Raw]

KEPT_CHARACTERS_MIN: Final = 512
KEPT_CHARACTERS_MAX: Final = 4 << 20
"""Of all kept texts together. A decoder reads so many in some hundredths of a second."""
TEXTS_MAX: Final = 8
_ASKED_MIN: Final = 4
_COUNTED_MAX: Final = 64
_decode: Final = msgspec.json.Decoder(Members).decode
_asked: Final[dict[tuple[int, int], int]] = {}
"""How often a text was asked, by its address and length. This does not keep the text alive."""
_kept: Final[dict[int, tuple[str, Members]]] = {}


def members_of(text: str) -> Members | None:
    """Return a container's members as texts; None if the quick decoder refuses it.

    The caller must not change them.
    """
    kept = _kept.get(id(text))
    if kept is not None and kept[0] is text:
        return kept[1]
    try:
        found: Members = _decode(text)
    except (msgspec.DecodeError, RecursionError):
        return None
    if KEPT_CHARACTERS_MIN <= len(text) <= KEPT_CHARACTERS_MAX and _is_asked_often(text):
        lengths = [len(each) for each, _ in list(_kept.values())]
        if len(lengths) >= TEXTS_MAX or sum(lengths) + len(text) > KEPT_CHARACTERS_MAX:
            _kept.clear()
        _kept[id(text)] = text, found
    return found


def _is_asked_often(text: str) -> bool:
    if len(_asked) >= _COUNTED_MAX:
        _asked.clear()
    place = id(text), len(text)
    count = _asked[place] = _asked.get(place, 0) + 1
    return count >= _ASKED_MIN
