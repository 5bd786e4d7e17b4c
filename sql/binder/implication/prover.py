"""The search for a proof that one claim implies another.

Junctions are taken apart until single claims face each other. No rule does arithmetic, and none
combines two known claims: ``a >= 1 AND a <= 1`` does not prove ``a = 1``.
"""

from __future__ import annotations

from dataclasses import fields, replace
from typing import TYPE_CHECKING, Any, Final

from sql.binder import bound as b
from sql.binder.analysis.labels import without_label
from sql.binder.analysis.strictness import refused_nulls, strict_parts
from sql.binder.implication.claims import (
    MIRRORED,
    NEVER,
    Compared,
    Junction,
    Nullness,
    bare,
    is_value,
    joined,
    related_operator,
)
from sql.binder.implication.value_tests import (
    BOUND_TESTS,
    are_identical,
    combined,
    has_no_rows,
    is_not_empty,
    lies_within,
    order_keys,
)
from sql.binder.tree import NODE_CLASSES, expression_key
from sql.types.base import NO_TYPMOD
from sql.types.compare import compatible

if TYPE_CHECKING:
    from sql.binder.implication.claims import Claim
    from sql.binder.implication.value_tests import Proof

_STEPS_MAX: Final = 20_000
"""A search gives up after this many steps, because nested AND and OR multiply its work."""


def proof(known: Claim, wanted: Claim) -> Proof:
    """Return whether ``known`` implies ``wanted``, or a test of values under which it does.

    One of the two must be immutable, so that what they share has the same value in both.
    """
    return _Search().implies(known, wanted)


class _Search:
    def __init__(self) -> None:
        self._steps = 0

    def implies(self, known: Claim, wanted: Claim) -> Proof:
        self._steps += 1
        if self._steps > _STEPS_MAX:
            return False
        if isinstance(wanted, Junction) and wanted.kind == "all":
            return combined("all", (self.implies(known, each) for each in wanted.parts))
        if isinstance(known, Junction):
            proofs = (self.implies(each, wanted) for each in known.parts)
            if known.kind == "any":
                return _in_each_case(known.parts, list(proofs))
            found = combined("any", proofs)
            return found is True or combined("any", (found, self._by_parts(known, wanted)))
        if isinstance(wanted, Junction):
            found = combined("any", (self.implies(known, each) for each in wanted.parts))
        else:
            found = _single(known, wanted)
        if found is True or type(known) is not Compared or not known.quantifier:
            return found
        if isinstance(wanted, Junction) and known.quantifier == "any":
            # Each element of the array may imply a different branch of the wanted condition.
            found = combined("any", (found, lies_within(known, _about(known.subject, wanted))))
        # One NULL leaves NOT IN without rows. IN with a written list seldom has only NULLs.
        may_be_empty = known.quantifier == "all" or type(known.other) is not b.ArrayExpr
        return found or (may_be_empty and has_no_rows(known))

    def _by_parts(self, known: Junction, wanted: Claim) -> Proof:
        """Prove a claim of which each part may follow from another of the known ones."""
        if isinstance(wanted, Junction):
            wholes = (each for each in wanted.parts if _parts(each))
            return combined("any", (self.implies(known, each) for each in wholes))
        parts = _parts(wanted)
        return bool(parts) and self.implies(known, Junction("all", parts))


def _in_each_case(cases: tuple[Claim, ...], proofs: list[Proof]) -> Proof:
    """Join the proofs of an OR's branches, of which those that have no rows need none."""
    if cases and not any(proofs):
        # No branch has a proof. Testing in each execution whether all are empty would not pay.
        return False
    pairs = zip(proofs, cases, strict=True)
    return combined("all", (found or has_no_rows(case) for found, case in pairs))


def _parts(claim: Claim) -> tuple[Claim, ...]:
    """Return the parts of a junction, or of a comparison with all of a list."""
    match claim:
        case Junction():
            return claim.parts
        case Compared(quantifier="all", other=b.ArrayExpr(nested=False, elements=elements)):
            values = list(map(bare, elements))
        case Compared(quantifier="all", other=b.Const(value=array)) if array is not None:
            values = [b.Const(each, claim.order) for each in array.elements]
        case _:
            return ()
    return tuple(replace(claim, other=each, quantifier="") for each in values)


def _about(subject: Any, claim: Claim) -> Claim:
    """Return a claim as far as comparisons of one subject with values can fulfil it."""
    if isinstance(claim, Junction):
        return joined(claim.kind, (_about(subject, each) for each in claim.parts))
    is_about = type(claim) is Compared and claim.has_value and _same(subject, claim.subject) is True
    return claim if is_about else NEVER


def _single(known: Compared | Nullness, wanted: Compared | Nullness) -> Proof:
    if isinstance(wanted, Nullness):
        if not wanted.is_null:
            return _has_value(known, wanted.subject)
        return type(known) is Nullness and known.is_null and _same(known.subject, wanted.subject)
    if isinstance(known, Nullness) or known.has_value != wanted.has_value:
        return False
    if not known.has_value:
        comparison = MIRRORED[known.comparison]
        mirrored = replace(known, subject=known.other, comparison=comparison, other=known.subject)
        return combined("any", (_same_operands(each, wanted) for each in (known, mirrored)))
    same = combined("any", (_same(each, wanted.subject) for each in _spellings(known.subject)))
    if same is False or _same_operands(known, wanted) is True:
        return same
    return combined("all", (same, lies_within(known, wanted)))


def _same_operands(known: Compared, wanted: Compared) -> Proof:
    """Prove ``a <= b`` from ``a < b``, whatever the two are."""
    test = BOUND_TESTS[known.comparison].get(wanted.comparison)
    if not (test and test(0, 0) and order_keys(known, wanted)):
        return False
    return known.quantifier == wanted.quantifier and _same(
        (known.subject, known.other), (wanted.subject, wanted.other)
    )


def _spellings(subject: Any) -> list[Any]:
    """Return ``a @> b`` and ``b <@ a`` for either."""
    match subject:
        case b.CallExpr(operator=operator, args=(left, right)) if operator is not None:
            if mirror := related_operator(operator, is_mirror=True):
                return [subject, b.CallExpr(mirror.function, (right, left), subject.type, mirror)]
    return [subject]


def _has_value(known: Compared | Nullness, subject: Any) -> Proof:
    """Prove that a subject is not NULL, because something that it would make NULL is not."""
    parts = strict_parts(known.subject)
    if isinstance(known, Nullness):
        return not known.is_null and combined("any", (_same(each, subject) for each in parts))
    is_true = known.comparison == "=" and type(known.other) is b.Const and known.other.value is True
    if is_true and type(subject) is b.ColumnVar and subject.id in refused_nulls(known.subject):
        return True
    found = combined("any", (_same(each, subject) for each in parts + strict_parts(known.other)))
    # ALL is true of an empty array, whatever stands on the left.
    return combined("all", (found, known.quantifier != "all" or is_not_empty(known.other)))


def _same(one: Any, other: Any) -> Proof:
    """Prove that two expressions are the same: ``data ->> $1`` may be ``data ->> 'state'``."""
    if type(one) is tuple and type(other) is tuple:
        return len(one) == len(other) and combined("all", map(_same, one, other))
    if type(one) not in NODE_CLASSES or type(other) not in NODE_CLASSES:
        return bool(one == other)
    one, other = without_label(one), without_label(other)
    if type(one) is b.ColumnVar or type(other) is b.ColumnVar:
        return type(one) is type(other) and one.id == other.id
    if is_value(one) and is_value(other):
        if expression_key(one) == expression_key(other):
            return True
        is_text = one.type.category == "S" and compatible(one.type, other.type)
        return (is_text or one.type.base is other.type.base) and are_identical(one, other)
    if type(one) is not type(other) or type(one) is b.SubqueryExpr:
        return False
    skipped = {"span", "explicit"} if one.typmod == NO_TYPMOD else {"span"}
    names = (each.name for each in fields(one) if each.name not in skipped)
    return combined("all", (_same(getattr(one, name), getattr(other, name)) for name in names))
