"""Functions of texts as the releases before cluster version 10 compute them (ADR 0134).

Nodes of those releases go on reading an outdated index, so its entries are made for them.
"""

import re
from collections.abc import Callable
from dataclasses import replace
from functools import partial
from typing import Final

from sql.functions.builtin import REGISTRY
from sql.functions.collated import with_pattern_as
from sql.functions.regex_translate import EarlierPattern
from sql.functions.registry import Function

_WORD: Final = re.compile(r"[^\W_]+")


def _one_to_one(change: Callable[[str], str], text: str) -> str:
    return "".join([new if len(new := change(char)) == 1 else char for char in text])


_lower: Final = partial(_one_to_one, str.lower)
_upper: Final = partial(_one_to_one, str.upper)
_CASES: Final[dict[str, Callable[[str], str]]] = {
    "lower": _lower,
    "upper": _upper,
    "initcap": partial(_WORD.sub, lambda word: _upper(word[0][0]) + _lower(word[0][1:])),
}


def earlier_function(function: Function) -> Function | None:
    """Return the earlier form of a built-in function under the default locale, if it has one."""
    is_of_text = bool(function.arg_types) and function.arg_types[0].category == "S"
    if not is_of_text or REGISTRY.by_oid.get(function.oid) is not function:
        return None
    code = _CASES.get(function.name) or with_pattern_as(function, EarlierPattern)
    return None if code is None else replace(function, implementation=code, inline="")
