"""citext: texts that compare without regard to case.

A datum is a ``str``, and is stored as text is. An index key is that of its lower case.

Source: PostgreSQL docs, "citext".
"""

import re
from collections.abc import Callable
from typing import Any, Final

from sql.catalog.operator_classes import OperatorClass
from sql.catalog.packaging.modules import Module
from sql.functions.builtin import REGISTRY
from sql.functions.tables import SIGNATURE_BY_KEY
from sql.types.catalog import TEXT
from sql.types.characters.unicode import lower, upper
from sql.types.io import binary_input
from sql.types.methods import Order, TypeMethods, bytes_key

MODULE: Final = Module("citext")
MODULE.types["citext"] = TypeMethods(
    read=str,
    write=str,
    receive=binary_input(TEXT),
    send=str.encode,
    order=Order(lower, lambda value: bytes_key(lower(value).encode()), is_terminated=True),
    category="S",
    is_text=True,
    prefix="citext",
)
MODULE.comparisons("citext", extremes=True)
MODULE.comparisons("citext", prefix="citext_pattern_", names=("", "", "~<~", "~<=~", "~>~", "~>=~"))
MODULE.operator_classes += [
    OperatorClass("citext_ops", "btree", "citext", is_default=True),
    OperatorClass("citext_ops", "hash", "citext", is_default=True),
    OperatorClass("citext_pattern_ops", "btree", "citext"),
]
_SPECIAL: Final = re.compile(r"[^a-zA-Z_0-9]")
_MATCHES: Final = (
    ("texticlike", "~~", "!~~", "iclike"),
    ("texticnlike", "!~~", "~~", "icnlike"),
    ("texticregexeq", "~", "!~", "icregexeq"),
    ("texticregexne", "!~", "~", "icregexne"),
)
"""(built-in function, operator, its negator, its estimators); with a ``*`` they mean the same."""
_REGEXPS: Final = (
    ("regexp_match", (), "text[]"),
    ("regexp_matches", (), "SETOF text[]"),
    ("regexp_replace", ("replacement text",), "text"),
    ("regexp_split_to_array", (), "text[]"),
    ("regexp_split_to_table", (), "SETOF text"),
)


def _builtin(signature: str) -> Callable[..., Any]:
    found: Any = REGISTRY.by_oid[SIGNATURE_BY_KEY[signature].oid]
    assert not found.needs_context, signature
    code: Callable[..., Any] = found.implementation
    return code


def _declare_casts() -> None:
    for source, target, context in (
        ("citext", "text", "IMPLICIT"),
        ("citext", "varchar", "IMPLICIT"),
        ("citext", "bpchar", "ASSIGNMENT"),
        ("text", "citext", "ASSIGNMENT"),
        ("varchar", "citext", "ASSIGNMENT"),
    ):
        MODULE.script.append(f"CREATE CAST ({source} AS {target}) WITHOUT FUNCTION AS {context}")
    for source in ("bpchar", "bool", "inet"):
        MODULE.function(f"citext({source}) RETURNS citext")(_builtin(f"text({source})"))
        MODULE.script.append(
            f"CREATE CAST ({source} AS citext) WITH FUNCTION citext({source}) AS ASSIGNMENT"
        )


def _declare_matches() -> None:
    for right in ("citext", "text"):
        for function, name, negator, estimator in _MATCHES:
            MODULE.script.append(
                f"CREATE FUNCTION {function}(citext, {right}) RETURNS boolean"
                f" LANGUAGE internal IMMUTABLE STRICT PARALLEL SAFE AS '{function}'"
            )
            estimators = f"RESTRICT = {estimator}sel, JOIN = {estimator}joinsel"
            for star in ("", "*"):
                more = f"NEGATOR = {negator}{star}, {estimators}"
                MODULE.operator("citext", name + star, right, function, more)


def _declare_regexp(name: str, further: tuple[str, ...], result: str, *, is_named: bool) -> None:
    """Declare a function of regular expressions that ignores case unless a flag says ``c``."""
    named = "string citext", "pattern citext", *further, "flags text"
    *arguments, flags = named if is_named else (each.split()[1] for each in named)
    code = _builtin(f"{name}({','.join(['text'] * len(named))})")
    head = f"{name}({', '.join(arguments)}"
    MODULE.function(f"{head}) RETURNS {result}")(lambda *given: code(*given, "i"))
    MODULE.function(f"{head}, {flags}) RETURNS {result}")(
        lambda *given: code(*given[:-1], given[-1] + "i" * ("c" not in given[-1]))
    )


_declare_casts()
_declare_matches()
for _regexp in _REGEXPS:
    _declare_regexp(*_regexp, is_named=False)
with MODULE.update("1.7"):
    for _regexp in _REGEXPS:
        _declare_regexp(*_regexp, is_named=True)


def _as_pattern(text: str) -> str:
    return _SPECIAL.sub(lambda match: "\\" * match[0].isascii() + match[0], text)


@MODULE.function("citext_hash(citext) RETURNS integer")
def _hash(value: str) -> Any:
    return _builtin("hashtext(text)")(lower(value))


@MODULE.function("citext_hash_extended(citext, bigint) RETURNS bigint")
def _hash_extended(value: str, seed: int) -> Any:
    return _builtin("hashtextextended(text,int8)")(lower(value), seed)


@MODULE.function("strpos(citext, citext) RETURNS integer")
def _position(value: str, part: str) -> int:
    return lower(value).find(lower(part)) + 1


@MODULE.function("replace(citext, citext, citext) RETURNS text")
def _replace(value: str, old: str, new: str) -> Any:
    return _builtin("regexp_replace(text,text,text,text)")(value, _as_pattern(old), new, "gi")


@MODULE.function("split_part(citext, citext, integer) RETURNS text")
def _split_part(value: str, delimiter: str, number: int) -> Any:
    """Unlike text's it gives NULL for a part that is not there."""
    split = _builtin("regexp_split_to_array(text,text,text)")
    parts = split(value, _as_pattern(delimiter), "i").elements
    return parts[number - 1] if 1 <= number <= len(parts) else None


@MODULE.function("translate(citext, citext, text) RETURNS text")
def _translate(value: str, old: str, new: str) -> Any:
    translate = _builtin("translate(text,text,text)")
    return translate(translate(value, lower(old), new), upper(old), new)
