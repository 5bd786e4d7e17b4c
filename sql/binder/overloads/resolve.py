"""Overload resolution: which function or operator a name and argument types mean.

The rules are PostgreSQL's: an exact match wins; otherwise candidates whose arguments can be coerced
implicitly, then those with most exact matches, then most exact matches or preferred types, then the
categories that unknown literals decide, then the assumption that unknowns are like the known ones.

Source: PostgreSQL docs, "Type Conversion": "Operators", "Functions".
"""

from __future__ import annotations

from functools import lru_cache
from typing import TYPE_CHECKING, Final, Literal, NamedTuple

from sql.binder.overloads.candidates import (
    Callee,
    CallForm,
    Candidate,
    Types,
    lay_out,
    parameters_of,
    without_hidden,
)
from sql.binder.overloads.polymorphism import POLYMORPHIC, Deduction, deduce
from sql.errors import DatatypeMismatch
from sql.functions.registry import Cast, CastContext, Operator, Registry
from sql.types.base import SqlType
from sql.types.catalog import ANY, INT2VECTOR, OIDVECTOR, RECORD, TEXT, UNKNOWN, is_row

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

Pathway = Literal["none", "relabel", "function", "array", "text"]
_RANK: Final = {"implicit": 0, "assignment": 1, "explicit": 2}


class ResolverMemory(NamedTuple):
    """The answers that were found in one registry, beside one set of users' casts."""

    pathways: dict[tuple[SqlType, SqlType, str], tuple[Pathway, Cast | None]]
    operators: dict[object, Operator | Literal["ambiguous"] | None]
    calls: dict[object, list[Candidate]]
    cast_signatures: frozenset[tuple[int, ...]] = frozenset()
    """The (source OID, target OID) of each user's cast for which the remembered choices hold."""


class Resolver:
    """Look-ups over one registry, with answers remembered (a registry never changes).

    One that knows ``user_cast`` serves a single statement. It may use a ``shared`` memory with
    others whose catalogs have casts of the same types, contexts and methods. Those casts
    themselves are never remembered, nor are the ways between two types of users.
    """

    __slots__ = (
        "_calls",
        "_cast_signatures",
        "_is_sharing",
        "_operators",
        "_pathways",
        "_user_cast",
        "registry",
    )

    def __init__(
        self,
        registry: Registry,
        user_cast: Callable[[SqlType, SqlType, CastContext], Cast | None] | None = None,
        shared: ResolverMemory | None = None,
    ) -> None:
        self.registry = registry
        self._user_cast = user_cast
        self._is_sharing = shared is not None
        memory = shared or ResolverMemory({}, {}, {})
        self._pathways, self._operators, self._calls, self._cast_signatures = memory

    def pathway(
        self, source: SqlType, target: SqlType, context: CastContext
    ) -> tuple[Pathway, Cast | None]:
        """Find how ``source`` becomes ``target`` in a context, as (method, cast).

        Domains count as their base types.
        """
        key = (source, target, context)
        found = self._pathways.get(key)
        if found is None:
            found = self._find_pathway(source.base, target.base, context)
            if not self._may_have_user_cast(source, target):
                self._pathways[key] = found
        return found

    def _may_have_user_cast(self, source: SqlType, target: SqlType) -> bool:
        if source.descriptor_id and target.descriptor_id:
            return True
        return (source.base.oid, target.base.oid) in self._cast_signatures

    def _find_pathway(
        self, source: SqlType, target: SqlType, context: CastContext
    ) -> tuple[Pathway, Cast | None]:
        if source is target:
            return "relabel", None
        cast = self.registry.find_cast(source, target)
        may_have_own = not self._is_sharing or self._may_have_user_cast(source, target)
        gives_way = cast is None or cast in self.registry.newer
        if gives_way and self._user_cast is not None and may_have_own:
            cast = self._user_cast(source, target, context) or cast
        if cast is not None:
            if _RANK[context] < _RANK[cast.context]:
                return "none", None
            if cast.via_text:
                return "text", cast
            return ("relabel" if cast.function is None else "function"), cast
        if source.element is not None and target.element is not None:
            if target in (OIDVECTOR, INT2VECTOR):
                return "none", None
            method, _ = self.pathway(source.element, target.element, context)
            if method != "none":
                # An array of binary-compatible elements is itself binary compatible.
                is_same = method == "relabel" and target.element.kind != "d"
                return ("relabel" if is_same else "array"), None
            return "none", None
        if context != "implicit" and target.category == "S":
            return "text", None
        if context == "explicit" and source.category == "S":
            return "text", None
        return "none", None

    def can_coerce(self, source: SqlType, target: SqlType, context: CastContext) -> bool:
        """Tell whether one type coerces to the other; polymorphic targets accept anything here."""
        if source is target or target is ANY or target in POLYMORPHIC or source is UNKNOWN:
            return True
        if RECORD in (source, target) and is_row(source) and is_row(target):
            return True
        if target.element is RECORD and source.element is not None and is_row(source.element):
            return True
        return self.pathway(source, target, context)[0] != "none"

    def operator(
        self, name: str, left: SqlType | None, right: SqlType
    ) -> Operator | Literal["ambiguous"] | None:
        """Choose the built-in operator for these argument types.

        "ambiguous" or None when there is no one.
        """
        key = (name, left, right)
        if key not in self._operators:
            best = self.choose_operator(self.operator_candidates(name), left, right)
            if isinstance(best, Candidate):
                assert isinstance(best.routine, Operator)
                self._operators[key] = best.routine
            else:
                self._operators[key] = best
        return self._operators[key]

    def operator_candidates(self, name: str) -> list[Candidate]:
        """List the built-in operators of a name."""
        return _operator_candidates(self.registry, name)

    def choose_operator(
        self, candidates: list[Candidate], left: SqlType | None, right: SqlType
    ) -> Candidate | Literal["ambiguous"] | None:
        """Choose among operators; an unknown literal is first taken for its partner's type."""
        actual = (right,) if left is None else (left, right)
        by_types = {c.types: c for c in candidates if len(c.types) == len(actual)}
        exact = by_types.get(actual)
        if left is not None and UNKNOWN in actual:
            known = right if left is UNKNOWN else left
            exact = by_types.get((known, known)) or by_types.get((known.base, known.base))
        return exact or self.choose(list(by_types.values()), actual)

    def choose(
        self, candidates: list[Candidate], actual: Types
    ) -> Candidate | Literal["ambiguous"] | None:
        """Choose among candidates none of which matches exactly."""
        fitting = [
            c
            for c in candidates
            if all(self.can_coerce(a, d, "implicit") for a, d in zip(actual, c.types, strict=True))
            and self._polymorphic_ok(c.types, actual)
        ]
        if len(fitting) < 2:
            return fitting[0] if fitting else None
        return self._select(fitting, tuple(a.base for a in actual)) or "ambiguous"

    def _polymorphic_ok(self, declared: Types, actual: Types) -> bool:
        if POLYMORPHIC.isdisjoint(declared):
            return True
        return not isinstance(deduce(declared, actual, self._unify), str)

    def _select(self, candidates: list[Candidate], actual: Types) -> Candidate | None:
        unknowns = sum(1 for t in actual if t is UNKNOWN)
        candidates = _keep_best(
            candidates,
            lambda c: sum(
                a is d and a is not UNKNOWN for a, d in zip(actual, c.types, strict=True)
            ),
        )
        if len(candidates) == 1:
            return candidates[0]
        candidates = _keep_best(
            candidates,
            lambda c: sum(
                a is d or (a.category == d.category and d.preferred)
                for a, d in zip(actual, c.types, strict=True)
                if a is not UNKNOWN
            ),
        )
        if len(candidates) == 1:
            return candidates[0]
        if not unknowns:
            return None
        narrowed = _by_category(candidates, actual)
        if narrowed is not None:
            candidates = narrowed
            if len(candidates) == 1:
                return candidates[0]
        if unknowns < len(actual):
            known = {t for t in actual if t is not UNKNOWN}
            if len(known) == 1:
                only = known.pop()
                fitting = [
                    c
                    for c in candidates
                    if all(self.can_coerce(only, d, "implicit") for d in c.types)
                    and self._polymorphic_ok(c.types, (only,) * len(c.types))
                ]
                if len(fitting) == 1:
                    return fitting[0]
        return None

    def deduce(self, declared: Types, actual: Types) -> Deduction:
        """Find what polymorphic types stand for; 42804 when the arguments disagree."""
        found = deduce(declared, actual, self._unify)
        if isinstance(found, str):
            raise DatatypeMismatch(found)
        return found

    def polymorphic_types(self, declared: Types, actual: Types) -> Types:
        """Replace polymorphic declared types by what they stand for; 42804."""
        if POLYMORPHIC.isdisjoint(declared):
            return declared
        return self.deduce(declared, actual).arguments(declared, actual)

    def _unify(self, types: Sequence[SqlType]) -> SqlType | None:
        common = self.common_type(types)
        if common is None or not all(self.can_coerce(t, common, "implicit") for t in types):
            return None
        return common

    def common_type(self, types: Sequence[SqlType]) -> SqlType | None:
        """Select the common type of UNION, CASE and related constructs; None when there is none.

        All unknown gives text. Categories must agree; the result is the first type to which the
        others convert, moving to a preferred type or one that the current candidate coerces to (but
        not back).
        """
        best = self.common_type_or_conflict(types)
        return best if isinstance(best, SqlType) else None

    def common_type_or_conflict(
        self, types: Sequence[SqlType]
    ) -> SqlType | tuple[SqlType, SqlType, int]:
        """As ``common_type``, but a conflict is reported as (type, other type, other's index)."""
        if types and types[0].kind == "d" and len(set(types)) == 1:
            return types[0]
        best: SqlType = UNKNOWN
        for index, each in enumerate(types):
            other = each.base
            if other is UNKNOWN or other is best:
                continue
            if best is UNKNOWN:
                best = other
            elif best.category != other.category:
                return best, other, index
            elif (
                not best.preferred
                and self.can_coerce(best, other, "implicit")
                and not self.can_coerce(other, best, "implicit")
            ):
                best = other
        return TEXT if best is UNKNOWN else best

    def function_candidates(
        self, name: str, call: CallForm, *, newer: bool = False
    ) -> list[Candidate]:
        """List the built-in routines of this name that can take a call's arguments.

        They are those of PostgreSQL 15, or with ``newer`` those of 18.
        """
        found = self._calls.get((name, call, newer))
        if found is None:
            routines: list[Callee] = [
                *self.registry.functions.get(name, ()),
                *self.registry.aggregates.get(name, ()),
                *self.registry.windows.get(name, ()),
            ]
            absent = self.registry.outdated if newer else self.registry.newer
            routines = [each for each in routines if each not in absent]
            laid_out = filter(None, (lay_out(r, parameters_of(r), call) for r in routines))
            found = without_hidden((each.missing, each) for each in laid_out)
            if found:
                self._calls[name, call, newer] = found
        return found


@lru_cache(maxsize=256)
def _operator_candidates(registry: Registry, name: str) -> list[Candidate]:
    return [
        Candidate(o, (o.right,) if o.left is None else (o.left, o.right))
        for o in registry.operators.get(name, ())
    ]


def _keep_best(candidates: list[Candidate], score: object) -> list[Candidate]:
    scores = [score(c) for c in candidates]  # type: ignore[operator]
    best = max(scores)
    return [c for c, s in zip(candidates, scores, strict=True) if s == best]


def _by_category(candidates: list[Candidate], actual: Types) -> list[Candidate] | None:
    """Let the candidates vote on the category of each unknown argument.

    None when they do not agree.
    """
    wanted: list[tuple[str, bool] | None] = []
    for position, a in enumerate(actual):
        if a is not UNKNOWN:
            wanted.append(None)
            continue
        types = [c.types[position] for c in candidates]
        categories = {t.category for t in types}
        if "S" in categories:
            category = "S"
        elif len(categories) == 1:
            category = categories.pop()
        else:
            return None
        wanted.append((category, any(t.preferred and t.category == category for t in types)))
    kept: list[Candidate] = []
    for candidate in candidates:
        for want, declared in zip(wanted, candidate.types, strict=True):
            if want is None:
                continue
            if declared.category != want[0] or (want[1] and not declared.preferred):
                break
        else:
            kept.append(candidate)
    return kept or None
