"""Snowball's stemmers of version 2.2, in C where that is installed, else in Python (ADR 0067).

A node that stems no word imports neither.
"""

import importlib
from collections.abc import Callable
from typing import Final

_VERSION: Final = "2.2."


def stemmer_of(language: str) -> Callable[[str], str]:
    """Return the function from a word in lower case to its stem."""
    metadata = importlib.import_module("importlib.metadata")
    try:
        version = metadata.version("PyStemmer")
    except metadata.PackageNotFoundError:
        version = ""
    if not version.startswith(_VERSION):  # Another one would give other stems.
        return pure_stemmer_of(language)
    stem: Callable[[str], str] = importlib.import_module("Stemmer").Stemmer(language, 0).stemWord
    return stem


def pure_stemmer_of(language: str) -> Callable[[str], str]:
    """Return the one in Python; each word gets its own object, since a call may be suspended."""
    module = importlib.import_module(f"snowballstemmer.{language}_stemmer")
    kind = getattr(module, f"{language.capitalize()}Stemmer")
    return lambda word: str(kind().stemWord(word))
