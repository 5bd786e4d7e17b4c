"""Finds the encoding of a text file, and checks that the whole file is valid in it."""

from __future__ import annotations

import codecs
import contextlib
import itertools
import re
from typing import TYPE_CHECKING, Final

from nodedb.cli.importer.findings import Grade, ImportStopped, SourcePlace, excerpt
from nodedb.cli.importer.tables import code_pages
from nodedb.cli.importer.tables.code_pages import RIVALS, WESTERN

if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import Path

    from nodedb.cli.importer.findings import ImportFindings

_MARKS: Final = {
    rb"\xef\xbb\xbf": "utf-8",
    rb"\xff\xfe\0\0|\0\0\xfe\xff": "utf-32",
    rb"\xff\xfe|\xfe\xff": "utf-16",
    rb"(?:[^\0]\0){2}": "utf-16-le",
    rb"(?:\0[^\0]){2}": "utf-16-be",
}
_ALTERNATIVES: Final = (WESTERN, *RIVALS, "cp1251", "cp1253", "mac-roman", "cp850", "cp932", "gbk")
_NOT_WESTERN: Final = re.compile(
    r"[^\0-\x7f]{4}|[a-z][ŠŽŸÀ-ÖØ-Þ]|[A-Za-z][£¥¹³¼¾¿ƒ†‡‰\u201a„\u02c6\u02dc][a-z]"
)
"""What text in another code page looks like when it is read as Windows-1252."""
_UNDECODED: Final = "\udc00"
_MARK_UNDECODED: Final = "nodedb-mark-undecoded"
_SAMPLE_LINES: Final = 1000
_CHUNK_CHARACTERS: Final = 1 << 18


def _mark_undecoded(error: UnicodeError) -> tuple[str, int]:
    assert isinstance(error, UnicodeDecodeError)
    return _UNDECODED, error.end


codecs.register_error(_MARK_UNDECODED, _mark_undecoded)


def find_encoding(path: Path, name: str, given: str | None, findings: ImportFindings) -> str:
    """Return the encoding. Raises ImportStopped if it is in doubt, or if a line is not valid."""
    with path.open("rb") as file:
        head = file.read(4)
    marked = next((each for mark, each in _MARKS.items() if re.match(mark, head)), None)
    encoding = marked or given or "utf-8"
    if _is_valid(path, encoding):
        return encoding
    line, position = _first_fault(path, name, encoding)
    fault = f"{name}:{line}: character {position} is not valid {encoding}"
    if marked:
        raise ImportStopped(f"{fault}, in which the file begins: correct the line")
    if given:
        raise ImportStopped(f"{fault}: give another --encoding")
    are_utf8 = [_UNDECODED not in text for _, text in _sample(path, encoding)]
    if 2 * sum(are_utf8) >= len(are_utf8):
        raise ImportStopped(f"{fault}, although other lines are: save the file in one encoding")
    lines = _telling_lines(path)
    if any(are_utf8):
        fault += ", although other lines are, which another encoding changes"
    elif _is_western(path) and (remark := _western_remark(lines)):
        findings.add(Grade.CHANGED, SourcePlace(name, remark[0]), "the encoding", remark[1])
        return WESTERN
    answers = f"{_answers(path, lines)}. Any other encoding may be named, too"
    raise ImportStopped(f"{fault}. Which encoding does the file have? {answers}")


def _western_remark(lines: dict[int, bytes]) -> tuple[int, str] | None:
    """Quote a word that shows whether Windows-1252 is right, unless a rival fits better."""
    texts = {line: text.decode(WESTERN) for line, text in lines.items()}
    places: dict[str, int] = {}
    for line, text in texts.items():
        for word in code_pages.words_beyond_ascii(text):
            places.setdefault(word, line)
    words = sorted(places, key=len, reverse=True)
    doubts: dict[tuple[str, str], str] = {}
    for page in RIVALS:
        differing = [word for word in words if code_pages.reread(word, page) != word]
        if code_pages.misfit_count(differing, page) < code_pages.misfit_count(differing, WESTERN):
            return None
        possible = [word for word in differing if code_pages.is_spellable(word, page)]
        if 2 * len(possible) > len(differing):
            word, other = pair = possible[0], code_pages.reread(possible[0], page)
            doubts.setdefault(pair, f'if "{word}" should be "{other}", give --encoding {page}')
    if doubts:
        word, _ = next(iter(doubts))
        return places[word], "; ".join(["it is read as Windows-1252", *doubts.values()])
    line = places[words[0]] if words else min(texts)
    return (
        line,
        f'it is read as Windows-1252, as in "{_near(texts[line])}"; --encoding names another',
    )


def _answers(path: Path, lines: dict[int, bytes]) -> str:
    """Show the encodings in which the file is valid, with words that tell them apart."""
    valid = [each for each in _ALTERNATIVES if _is_valid(path, each)]
    found = re.findall(rb"[@-~\x80-\xff]{1,24}", b" ".join(lines.values()))
    words = [word for word in dict.fromkeys(found) if not word.isascii()]

    def variety(text: bytes) -> int:
        return len({text.decode(each, errors="ignore") for each in valid})

    shown = max(words, key=variety)
    while variety(more := max((shown + b" " + w for w in words), key=variety)) > variety(shown):
        shown = more
    return "; ".join(
        f'--encoding {each} gives "{shown.decode(each, errors="ignore")}"' for each in valid
    )


def _telling_lines(path: Path) -> dict[int, bytes]:
    """Return the first lines beyond ASCII, and each later one in which a byte is new."""
    lines: dict[int, bytes] = {}
    seen = bytes(range(128))
    for line, text in _lines_beyond_ascii(path, "latin-1"):
        raw = text.encode("latin-1")
        if (new := raw.translate(None, seen)) or len(lines) < _SAMPLE_LINES:
            lines[line], seen = raw, seen + bytes(set(new))
    return lines


def _lines_beyond_ascii(path: Path, encoding: str) -> Iterator[tuple[int, str]]:
    with path.open(encoding=encoding, errors=_MARK_UNDECODED) as file:
        yield from ((line, text) for line, text in enumerate(file, 1) if not text.isascii())


def _sample(path: Path, encoding: str) -> list[tuple[int, str]]:
    return list(itertools.islice(_lines_beyond_ascii(path, encoding), _SAMPLE_LINES))


def _is_valid(path: Path, encoding: str) -> bool:
    try:
        with path.open(encoding=encoding, newline="") as file:
            while file.read(_CHUNK_CHARACTERS):
                pass
    except UnicodeError:
        return False
    return True


def _first_fault(path: Path, name: str, encoding: str) -> tuple[int, int]:
    with contextlib.suppress(UnicodeError):  # The codec wants a byte order mark.
        for line, text in _lines_beyond_ascii(path, encoding):
            if _UNDECODED in text:
                return line, text.index(_UNDECODED) + 1
    raise ImportStopped(f"{name}:1: not {encoding}: give another --encoding")


def _is_western(path: Path) -> bool:
    sample = _sample(path, WESTERN)
    odd_count = sum(bool(_NOT_WESTERN.search(text)) for _, text in sample)
    return 50 * odd_count < len(sample) and _is_valid(path, WESTERN)


def _near(text: str) -> str:
    """Return the surroundings of the first character that is not ASCII."""
    start = next(at for at, character in enumerate(text) if not character.isascii())
    return excerpt(text[max(start - 8, 0) : start + 12])
