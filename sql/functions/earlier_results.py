"""Functions of texts as the releases before cluster version 10 compute them (ADR 0134).

Nodes of those releases go on reading an outdated index, so its entries are made for them.
"""

import re
from collections.abc import Callable
from dataclasses import replace
from functools import partial
from typing import Final

from sql.functions.builtin import REGISTRY
from sql.functions.regex.translate import EarlierPattern
from sql.functions.registry import Function
from sql.functions.texts.collated import under_c, with_pattern_as
from sql.functions.texts.patterns import like_matcher

_WORD: Final = re.compile(r"[^\W_]+")


def _one_to_one(change: Callable[[str], str], text: str) -> str:
    return "".join([new if len(new := change(char)) == 1 else char for char in text])


_lower: Final = partial(_one_to_one, str.lower)
_upper: Final = partial(_one_to_one, str.upper)
_CASES: Final[dict[str, Callable[..., object]]] = {
    "lower": _lower,
    "upper": _upper,
    "initcap": partial(_WORD.sub, lambda word: _upper(word[0][0]) + _lower(word[0][1:])),
}


def _ilike(text: str, pattern: str) -> bool:
    return bool(like_matcher(_lower(pattern))(_lower(text)))


for _type in ("text", "bpchar", "name"):
    _CASES[f"{_type}iclike"] = _ilike
    _CASES[f"{_type}icnlike"] = lambda text, pattern: not _ilike(text, pattern)


class UnknownEarlierResult(Exception):
    """An earlier release may compute something else, and this one cannot tell what."""


def earlier_function(function: Function) -> Function | None:
    """Return the earlier form of a built-in function of texts; None if none is known."""
    plain = REGISTRY.by_oid.get(function.oid)
    is_of_text = bool(function.arg_types) and function.arg_types[0].category == "S"
    if not is_of_text or not isinstance(plain, Function):
        return None
    knew_c = function.name in _CASES or function.name.endswith(("regexeq", "regexne"))
    if knew_c and function.implementation is under_c(plain).implementation:
        return function
    # Apart from those operators under C, regular expressions ignored their collation.
    code = with_pattern_as(plain, EarlierPattern)
    if code is None and function is plain:
        code = _CASES.get(function.name)
    return None if code is None else replace(function, implementation=code, inline="")
