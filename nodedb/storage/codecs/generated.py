"""Compiles the source that codecs generate, once for each text.

Each version of a table gets new codecs, and compiling is most of what they cost. Their source has
only the shapes of keys and rows, of which a database has few.
"""

from functools import lru_cache
from types import CodeType
from typing import Final, Literal

TEXTS_MAX: Final = 512
KEPT_CHARACTERS_MAX: Final = 4096


def code_of(source: str, mode: Literal["exec", "eval"]) -> CodeType:
    """Return the code of a source, for one set of globals."""
    if len(source) > KEPT_CHARACTERS_MAX:
        return compile(source, "<string>", mode)
    return _copied(_compiled(source, mode))


@lru_cache(maxsize=TEXTS_MAX)
def _compiled(source: str, mode: str) -> CodeType:
    return compile(source, "<string>", mode)


def _copied(code: CodeType) -> CodeType:
    """Copy code, because Python adapts it to its globals, and shared code would run slower."""
    constants = [_copied(each) if type(each) is CodeType else each for each in code.co_consts]
    return code.replace(co_consts=tuple(constants))
