"""The functions, operators and settings of pg_trgm, under PostgreSQL's names.

Source: PostgreSQL docs, "pg_trgm".
"""

from collections.abc import Callable
from typing import Final

from sql.catalog.packaging.modules import Module
from sql.extensions.pg_trgm.classes import CLASSES
from sql.extensions.pg_trgm.similarity import (
    SIMILARITY,
    STRICT_WORD_SIMILARITY,
    WORD_SIMILARITY,
    Likeness,
    distance,
    distance_to,
)
from sql.extensions.pg_trgm.trigrams import shown
from sql.functions.context import ExecutionContext
from sql.functions.prepared import prepares
from sql.types.array import ArrayValue
from sql.types.scalar_text import float4_out, to_float4

MODULE: Final = Module("pg_trgm")
MODULE.operator_classes += CLASSES
MODULE.key_type("gtrgm", "gist_trgm_ops")
MODULE.stored_types["gin_trgm_ops"] = "int4"
_STABLE: Final = "STABLE STRICT PARALLEL SAFE"
_MATCHING: Final = "RESTRICT = matchingsel, JOIN = matchingjoinsel"


@MODULE.function("show_trgm(text) RETURNS text[]")
def _show(text: str) -> ArrayValue:
    return ArrayValue(tuple(shown(text)))


@MODULE.function("show_limit() RETURNS float4", options=_STABLE, context=True)
def _show_limit(context: ExecutionContext) -> float:
    return to_float4(SIMILARITY.threshold(context.session.get_setting))


@MODULE.function("set_limit(float4) RETURNS float4", options="VOLATILE STRICT", context=True)
def _set_limit(context: ExecutionContext, limit: float) -> float:
    context.session.set_setting(SIMILARITY.setting, float4_out(limit), local=False)
    return _show_limit(context)


def _add_operators(measure: Likeness, infix: str, signs: str, commutators: str) -> None:
    """Add the test and the distance; the ``_commutator`` ones have the sought text second."""
    is_swapped = bool(infix)
    sign, distance_sign = signs.split()
    commutator, distance_commutator = commutators.split()
    test_name = f"{measure.name}{infix}_op"
    distance_name = "similarity_dist" if measure is SIMILARITY else f"{measure.name}_dist{infix}_op"

    def test_for(context: ExecutionContext, sought: str) -> Callable[[str], bool]:
        return measure.test(sought, measure.threshold(context.session.get_setting))

    @MODULE.function(f"{test_name}(text, text) RETURNS bool", options=_STABLE, context=True)
    def test(context: ExecutionContext, left: str, right: str) -> bool:
        return test_for(context, right)(left) if is_swapped else test_for(context, left)(right)

    @MODULE.function(f"{distance_name}(text, text) RETURNS float4")
    def apart(left: str, right: str) -> float:
        return distance(measure.of(right, left) if is_swapped else measure.of(left, right))

    prepares(test, 1 if is_swapped or measure is SIMILARITY else 0)(test_for)
    if measure is SIMILARITY:
        prepares(apart, 1)(lambda _context, sought: distance_to(sought))
    MODULE.operator("text", sign, "text", test_name, f"COMMUTATOR = {commutator}, {_MATCHING}")
    MODULE.operator(
        "text", distance_sign, "text", distance_name, f"COMMUTATOR = {distance_commutator}"
    )


for _measure, _signs, _commutators in (
    (SIMILARITY, "% <->", "% <->"),
    (WORD_SIMILARITY, "<% <<->", "%> <->>"),
    (STRICT_WORD_SIMILARITY, "<<% <<<->", "%>> <->>>"),
):
    MODULE.function(f"{_measure.name}(text, text) RETURNS float4")(_measure.of)
    _add_operators(_measure, "", _signs, _commutators)
    if _commutators != _signs:
        _add_operators(_measure, "_commutator", _commutators, _signs)
