"""Snowball's stemmers of version 2.2, in C where that is installed, else in Python (ADR 0067).

A node that stems no word imports neither.
"""

import importlib
from collections.abc import Callable
from typing import Any, Final

from sql.catalog.key_versions.outside_inputs import has_c_stemmers

Marking = Callable[[Any], bool]
"""The step of a stemmer that finds the regions in which it removes suffixes."""


def _dutch(mark: Marking) -> Marking:
    def in_bytes(stemmer: Any) -> bool:
        """Let the first region begin behind three bytes, and not three letters."""
        is_marked, (first, second) = mark(stemmer), stemmer.current[:2].ljust(2)
        vowels = "aeiouy\xe8"
        if first in vowels and second not in vowels and not (first + second).isascii():
            stemmer.I_p1 = 2
        return is_marked

    return in_bytes


_MENDS: Final = {"dutch": _dutch}
"""Where a stemmer counts places in a word, the one in C counts bytes, as PostgreSQL's does."""


def stemmer_of(language: str) -> Callable[[str], str]:
    """Return the function from a word in lower case to its stem."""
    if language == "estonian":
        from sql.functions.text_search import estonian  # noqa: PLC0415  not for a node's start

        return estonian.stem
    if not has_c_stemmers():
        return pure_stemmer_of(language)
    stem: Callable[[str], str] = importlib.import_module("Stemmer").Stemmer(language, 0).stemWord
    return stem


def pure_stemmer_of(language: str) -> Callable[[str], str]:
    """Return the one in Python; each word gets its own object, since a call may be suspended."""
    module = importlib.import_module(f"snowballstemmer.{language}_stemmer")
    kind = getattr(module, f"{language.capitalize()}Stemmer")
    if language in _MENDS:
        marking = f"_{kind.__name__}__r_mark_regions"
        kind = type(kind.__name__, (kind,), {marking: _MENDS[language](getattr(kind, marking))})
    return lambda word: str(kind().stemWord(word))
