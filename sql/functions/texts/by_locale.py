"""Functions, operators and aggregates as they are under a locale.

Source: PostgreSQL docs, "Collation Support", "Nondeterministic Collations".
"""

import operator
import re
from collections.abc import Callable
from dataclasses import replace
from functools import lru_cache, partial
from typing import Any, Final

from sql.errors import FeatureNotSupported
from sql.functions.regex.translate import IcuPattern, PosixPattern, TurkishPattern, UnicodePattern
from sql.functions.registry import AggregateFunction, Function, Operator
from sql.functions.texts.collated import under_c, with_pattern_as
from sql.functions.texts.letter_case import case_functions
from sql.functions.texts.nondeterministic import Searches
from sql.functions.texts.patterns import like_matcher
from sql.types.base import Datum, SqlType
from sql.types.collated import collated_type
from sql.types.compare import sort_key
from sql.types.locales.names import ASCII, BUILTIN_FULL, BUILTIN_SIMPLE, SIMPLE, Locale

_FORMS_MAX: Final = 1024
_TESTS: Final = {
    "=": operator.eq,
    "<>": operator.ne,
    "<": operator.lt,
    "<=": operator.le,
    ">": operator.gt,
    ">=": operator.ge,
}
_SYMBOLS: Final = {"eq": "=", "ne": "<>", "lt": "<", "le": "<=", "gt": ">", "ge": ">="}
_COMPARING: Final = re.compile(r"(?:text|bpchar|name|array)_?(eq|ne|lt|le|gt|ge)(?:text|name)?")
_IGNORING_CASE: Final = re.compile(r"(?:text|bpchar|name)ic(n?)like")
_MATCHING: Final = (
    (_IGNORING_CASE, "ILIKE"),
    (re.compile(r"(?:text|bpchar|name)(?:ic)?regex(?:eq|ne)|regexp_\w+"), "regular expressions"),
    (re.compile(r"starts_with"), "substring searches"),
)
_SEARCHES: Final[dict[str, Callable[..., Any]]] = {
    **dict.fromkeys(("like", "textlike", "bpcharlike", "namelike"), Searches.like),
    **dict.fromkeys(("notlike", "textnlike", "bpcharnlike", "namenlike"), Searches.notlike),
    **dict.fromkeys(("strpos", "position"), Searches.strpos),
    "replace": Searches.replace,
    "split_part": Searches.split_part,
    "string_to_array": Searches.string_to_array,
    "string_to_table": Searches.string_to_table,
}
_PATTERNS: Final[dict[str, type[str]]] = {
    BUILTIN_SIMPLE: PosixPattern,
    BUILTIN_FULL: UnicodePattern,
    f"{SIMPLE} az": TurkishPattern,
    f"{SIMPLE} tr": TurkishPattern,
}


def as_default(locale: Locale) -> Locale:
    """Return what a locale does as a database's default."""
    is_turkish = _PATTERNS.get(locale.case) is TurkishPattern
    return locale._replace(is_of_database=True) if is_turkish else locale


def comparison_of(function: Function) -> str:
    """Return the operator's symbol for a function that is called by its name: ``texteq``."""
    match = _COMPARING.fullmatch(function.name)
    return "" if match is None else _SYMBOLS[match[1]]


@lru_cache(_FORMS_MAX)
def comparing_by(function: Function, symbol: str, collated: SqlType) -> Function:
    """Return a comparison of two values of a collated type."""
    test, key = _TESTS[symbol], sort_key(collated)
    assert key is not None, collated
    return Function(
        function.oid,
        function.name,
        (collated, collated),
        function.return_type,
        lambda one, other: test(key(one), key(other)),
    )


@lru_cache(_FORMS_MAX)
def operator_by(plain: Operator, collated: SqlType) -> Operator:
    """Return an operator of a type's own order as that of a collated type."""
    function = comparing_by(plain.function, plain.comparison, collated)
    return replace(plain, left=collated, right=collated, function=function, is_builtin=False)


@lru_cache(_FORMS_MAX)
def extreme_by(aggregate: AggregateFunction, collated: SqlType) -> AggregateFunction:
    """Return max or min of a collated type; of equal values the later is taken."""
    key, pick = sort_key(collated), max if aggregate.name.endswith("max") else min
    assert key is not None, collated

    def step(state: Datum, value: Datum) -> Datum:
        return value if state is None else state if value is None else pick(value, state, key=key)

    return AggregateFunction(
        aggregate.oid,
        aggregate.name,
        (collated,),
        aggregate.return_type,
        create=lambda: None,
        step=step,
        finish=lambda state: state,
        combine=step,
        code=pick.__name__,
    )


def _nondeterministic(function: Function, locale: Locale) -> Callable[..., Any] | None:
    """Return what stands for a function that looks into texts; some need equal bytes."""
    name = function.name
    if name in _SEARCHES:
        return partial(_SEARCHES[name], Searches(locale))
    purpose = next((noun for names, noun in _MATCHING if names.fullmatch(name)), "")
    if name == "substring" and function.arg_types[1] is function.arg_types[0]:
        purpose = "regular expressions"

    def refuse(*_args: Datum, **_keywords: Any) -> Any:
        raise FeatureNotSupported(f"nondeterministic collations are not supported for {purpose}")

    return refuse if purpose else None


def _by_case(function: Function, case: str) -> Callable[..., Any] | None:
    changes = case_functions(case)
    if match := _IGNORING_CASE.fullmatch(function.name):
        lower, is_negated = changes["lower"], bool(match[1])
        return lambda text, pattern: bool(like_matcher(lower(pattern))(lower(text))) != is_negated
    return changes.get(function.name)


@lru_cache(_FORMS_MAX)
def function_under(function: Function, locale: Locale) -> Function:
    """Return a built-in function of texts, other than a comparison, under a locale."""
    if not function.arg_types or function.arg_types[0].category != "S":
        return function
    if function.name.endswith(("_larger", "_smaller")) and locale.order:
        key = sort_key(collated_type(function.arg_types[0], locale))
        choose = max if function.name.endswith("_larger") else min
        return replace(function, implementation=lambda *two: choose(two, key=key), inline="")
    implementation = None if locale.is_deterministic else _nondeterministic(function, locale)
    if implementation is None and locale.case == ASCII:
        return under_c(function)
    if implementation is None and locale.case != SIMPLE:
        implementation = _by_case(function, locale.case)
    if implementation is None and locale.case in _PATTERNS and not locale.is_of_database:
        implementation = with_pattern_as(function, _PATTERNS[locale.case])
    if implementation is None and not locale.case.startswith(SIMPLE):
        implementation = with_pattern_as(function, IcuPattern)
    if implementation is None:
        return function
    return replace(function, implementation=implementation, inline="")


@lru_cache(_FORMS_MAX)
def operator_under(plain: Operator, locale: Locale) -> Operator:
    """Return the like for an operator. No index answers a nondeterministic one."""
    function = function_under(plain.function, locale)
    if function is plain.function:
        return plain
    is_builtin = plain.is_builtin and locale.is_deterministic
    return replace(plain, function=function, is_builtin=is_builtin)
