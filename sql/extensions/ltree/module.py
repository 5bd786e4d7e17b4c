"""The types, functions and operators of ltree, under PostgreSQL's names.

Source: PostgreSQL docs, "ltree", "Operators and Functions".
"""

from collections.abc import Callable
from typing import Any, Final

from sql.catalog.packaging.modules import Module
from sql.errors import InternalError, ProtocolViolation
from sql.extensions.ltree import paths
from sql.extensions.ltree.classes import CLASSES
from sql.extensions.ltree.lquery import matcher, matches, read_lquery
from sql.extensions.ltree.ltxtquery import read_ltxtquery, satisfies
from sql.extensions.ltree.paths import elements_of
from sql.functions.hashes.value_hashes import hash_labels
from sql.functions.prepared import prepares
from sql.types.array import ArrayValue
from sql.types.methods import Order, TypeMethods
from sql.types.scalar_text import decode_utf8

MODULE: Final = Module("ltree")
MODULE.operator_classes += CLASSES
MODULE.key_type("ltree_gist", "gist_ltree_ops", "gist__ltree_ops")
LCA_ARGUMENTS_MAX: Final = 8
_Test = Callable[[Any, Any], bool]
_BINARY_VERSION: Final = 1
_MATCHING: Final = "RESTRICT = matchingsel, JOIN = matchingjoinsel"


def _add_type(name: str, read: Callable[[str], str], order: Order | None, prefix: str = "") -> None:
    """Add a type whose binary form is a version and its text."""

    def receive(data: bytes) -> str:
        if not data:
            raise ProtocolViolation("insufficient data left in message")
        if data[0] != _BINARY_VERSION:
            raise InternalError(f"unsupported {name} version number {data[0]}")
        return read(decode_utf8(data[1:]))

    def send(value: str) -> bytes:
        return bytes((_BINARY_VERSION,)) + value.encode()

    MODULE.types[name] = TypeMethods(
        read, str, receive, send, order, texts="versioned", prefix=prefix
    )


_add_type(
    "ltree",
    paths.read_path,
    Order(paths.sort_key, lambda path: paths.sort_key(path).encode() + b"\0"),
)
_add_type("lquery", read_lquery, None)
_add_type("ltxtquery", read_ltxtquery, None, "ltxtq_")


MODULE.comparisons("ltree")
MODULE.function("subltree(ltree, int4, int4) RETURNS ltree")(paths.between)
MODULE.function("subpath(ltree, int4, int4) RETURNS ltree", "subpath(ltree, int4) RETURNS ltree")(
    paths.subpath
)
MODULE.function("index(ltree, ltree) RETURNS int4", "index(ltree, ltree, int4) RETURNS int4")(
    paths.position
)
MODULE.function("nlevel(ltree) RETURNS int4")(paths.level_count)
MODULE.function("ltree2text(ltree) RETURNS text")(lambda path: path)
MODULE.function("text2ltree(text) RETURNS ltree")(paths.read_path)
MODULE.function("lca(ltree[]) RETURNS ltree")(
    lambda array: paths.common_ancestor(elements_of(array))
)
for _count in range(2, LCA_ARGUMENTS_MAX + 1):
    MODULE.function(f"lca({', '.join(['ltree'] * _count)}) RETURNS ltree")(
        lambda *given: paths.common_ancestor(given)
    )

MODULE.function("ltree_addltree(ltree, ltree) RETURNS ltree")(paths.concatenate)
MODULE.function("ltree_addtext(ltree, text) RETURNS ltree")(
    lambda path, text: paths.concatenate(path, paths.read_path(text))
)
MODULE.function("ltree_textadd(text, ltree) RETURNS ltree")(
    lambda text, path: paths.concatenate(paths.read_path(text), path)
)
MODULE.operator("ltree", "||", "ltree", "ltree_addltree")
MODULE.operator("ltree", "||", "text", "ltree_addtext")
MODULE.operator("text", "||", "ltree", "ltree_textadd")


def _is_descendant(lower: str, upper: str) -> bool:
    return paths.is_ancestor(upper, lower)


def _matches_any(path: str, queries: ArrayValue) -> bool:
    return any(matches(path, query) for query in elements_of(queries))


def _add_test(left: str, signs: str, right: str, functions: str, test: _Test) -> None:
    """Add an operator and its commutator, and both again with ``^``, which no index serves."""
    sign, commutator = signs.split()
    forward, backward = functions.split()
    MODULE.function(f"{forward}({left}, {right}) RETURNS bool")(test)
    MODULE.function(f"{backward}({right}, {left}) RETURNS bool")(lambda a, b: test(b, a))
    for mark in ("", "^"):
        one, other = mark + sign, mark + commutator
        MODULE.operator(left, one, right, forward, f"COMMUTATOR = {other}, {_MATCHING}")
        MODULE.operator(right, other, left, backward, f"COMMUTATOR = {one}, {_MATCHING}")


def _for_any(test: _Test) -> _Test:
    return lambda array, query: any(test(path, query) for path in elements_of(array))


def _add_extraction(sign: str, right: str, function: str, test: _Test) -> None:
    """Add an operator that returns the first path of an array that passes a test."""

    @MODULE.function(f"{function}(ltree[], {right}) RETURNS ltree")
    def first(array: ArrayValue, query: str) -> str | None:
        return next((path for path in elements_of(array) if test(path, query)), None)

    MODULE.operator("ltree[]", sign, right, function)


_add_test("ltree", "@> <@", "ltree", "ltree_isparent ltree_risparent", paths.is_ancestor)
_add_test("ltree", "~ ~", "lquery", "ltq_regex ltq_rregex", matches)
prepares(matches, 1)(lambda _context, query: matcher(query))
_add_test("ltree", "? ?", "lquery[]", "lt_q_regex lt_q_rregex", _matches_any)
_add_test("ltree", "@ @", "ltxtquery", "ltxtq_exec ltxtq_rexec", satisfies)
for _signs, _right, _functions, _test in (
    ("@> <@", "ltree", "_ltree_isparent _ltree_r_isparent", paths.is_ancestor),
    ("<@ @>", "ltree", "_ltree_risparent _ltree_r_risparent", _is_descendant),
    ("~ ~", "lquery", "_ltq_regex _ltq_rregex", matches),
    ("? ?", "lquery[]", "_lt_q_regex _lt_q_rregex", _matches_any),
    ("@ @", "ltxtquery", "_ltxtq_exec _ltxtq_rexec", satisfies),
):
    _add_test("ltree[]", _signs, _right, _functions, _for_any(_test))
_add_extraction("?@>", "ltree", "_ltree_extract_isparent", paths.is_ancestor)
_add_extraction("?<@", "ltree", "_ltree_extract_risparent", _is_descendant)
_add_extraction("?~", "lquery", "_ltq_extract_regex", matches)
_add_extraction("?@", "ltxtquery", "_ltxtq_extract_exec", satisfies)


def _signed(number: int, bits: int) -> int:
    half = 1 << bits - 1
    return (number + half) % (2 * half) - half


with MODULE.update("1.3", only_adds=True):
    MODULE.function("hash_ltree(ltree) RETURNS int4")(
        lambda path: _signed(hash_labels(path, 0), 32)
    )
    MODULE.function("hash_ltree_extended(ltree, int8) RETURNS int8")(
        lambda path, seed: _signed(hash_labels(path, seed % 2**64), 64)
    )
