"""Descriptors of routines, and of what calls one: operators, casts and event triggers.

A ``function_id`` below ``FIRST_USER_ID`` is the OID of a built-in function, and 0 is none. Letters
are those of PostgreSQL's catalogs.

Source: PostgreSQL docs, "pg_proc", "pg_aggregate", "pg_operator", "pg_cast", "pg_event_trigger".
"""

from __future__ import annotations

from functools import cached_property
from typing import TYPE_CHECKING, ClassVar, Final, Literal

import msgspec

from sql.ast.query import DmlStatement, Expression
from sql.ast.routines import ArgumentMode
from sql.catalog.base import DatabaseObject, Need, SchemaObject
from sql.catalog.trees import read_needs, tree_needs

if TYPE_CHECKING:
    from collections.abc import Iterator

PYTHON_LANGUAGE: Final = "plpython3u"


class RoutineArgument(msgspec.Struct, frozen=True, array_like=True):
    """An argument, or a column of RETURNS TABLE. A variadic one has its array's type."""

    name: str
    type_oid: int
    mode: ArgumentMode = "in"
    default: Expression | None = None

    @property
    def is_input(self) -> bool:
        """Tell whether callers give it a value."""
        return self.mode in ("in", "inout", "variadic")

    @property
    def is_output(self) -> bool:
        """Tell whether it is a column of the result."""
        return self.mode in ("out", "inout", "table")


class StandardBody(msgspec.Struct, frozen=True, array_like=True):
    """BEGIN ATOMIC ... END, or with ``is_return`` RETURN x as the one statement SELECT x.

    Names are resolved, and ``depends_on`` is, as in a view.
    """

    statements: tuple[DmlStatement, ...]
    is_return: bool = False
    depends_on: tuple[tuple[int, int], ...] = ()
    return_places: tuple[int, ...] = ()
    """Which statements of BEGIN ATOMIC were written as RETURN."""


class AggregateSteps(msgspec.Struct, frozen=True, array_like=True, kw_only=True):
    """How an aggregate gets from its first state to its result; ``initial`` None is NULL."""

    transition_id: int
    state_oid: int
    initial: str | None = None
    final_id: int = 0
    final_extra: bool = False
    final_modify: str = "r"
    inverse_id: int = 0
    state_bytes: int = 0


class AggregateDefinition(msgspec.Struct, frozen=True, array_like=True, kw_only=True):
    """What makes a routine an aggregate: ``kind`` n normal, o ordered-set, h hypothetical.

    Its first ``direct_count`` arguments stand before WITHIN GROUP.
    """

    steps: AggregateSteps
    kind: Literal["n", "o", "h"] = "n"
    direct_count: int = 0
    moving: AggregateSteps | None = None
    combine_id: int = 0
    serial_id: int = 0
    deserial_id: int = 0
    sort_operator_id: int = 0

    def needs(self) -> Iterator[Need]:
        """Yield its functions, its operator and the types of its states."""
        yield from map(
            Need, (self.combine_id, self.serial_id, self.deserial_id, self.sort_operator_id)
        )
        for steps in filter(None, (self.steps, self.moving)):
            yield from map(Need, (steps.transition_id, steps.final_id, steps.inverse_id))


class Routine(SchemaObject, frozen=True, kw_only=True):
    """A function, procedure or aggregate.

    ``result_oid`` of a function is its only output's type, or record for several; of a procedure
    record with any output, else void. ``volatility``: i, s or v; ``parallel``: s, r or u.
    """

    NAMES: ClassVar[str] = "function"

    kind: Literal["function", "procedure", "aggregate", "window"] = "function"
    arguments: tuple[RoutineArgument, ...] = ()
    result_oid: int
    returns_set: bool = False
    language: str = "sql"
    source: str = ""
    """The body as it was written; "" with a ``standard_body``."""
    standard_body: StandardBody | None = None
    volatility: str = "v"
    strict: bool = False
    security_definer: bool = False
    leakproof: bool = False
    parallel: str = "u"
    cost: float = 100.0
    rows: float = 0.0
    settings: tuple[tuple[str, str], ...] = ()
    """(variable, value) of its SET clauses."""
    aggregate: AggregateDefinition | None = None
    builtin_oid: int = 0
    """Of LANGUAGE internal: the built-in function that it is another name of."""
    library: str = ""
    """Of LANGUAGE c: the extension's module, in which ``source`` is a symbol."""
    postgres: str = "15"
    """The value of ``nodedb.postgres_version`` under which the body was written."""

    @cached_property
    def inputs(self) -> tuple[RoutineArgument, ...]:
        """The arguments that callers give values."""
        return tuple(argument for argument in self.arguments if argument.is_input)

    @cached_property
    def outputs(self) -> tuple[RoutineArgument, ...]:
        """The arguments that make up the result."""
        return tuple(argument for argument in self.arguments if argument.is_output)

    @property
    def signature(self) -> tuple[int, ...]:
        """The types of its inputs."""
        return tuple(argument.type_oid for argument in self.inputs)

    @property
    def is_variadic(self) -> bool:
        """Tell whether its last input takes any number of values."""
        return any(argument.mode == "variadic" for argument in self.inputs)

    def needs(self) -> Iterator[Need]:
        """Yield its types, and what its defaults and a standard body name."""
        yield Need(self.result_oid)
        for argument in self.arguments:
            yield Need(argument.type_oid)
            yield from tree_needs(argument.default)
        if self.standard_body is not None:
            yield from tree_needs(*self.standard_body.statements)
            yield from read_needs(self.standard_body.depends_on)
        if self.aggregate is not None:
            yield from self.aggregate.needs()


class UserOperator(SchemaObject, frozen=True, kw_only=True):
    """An operator; ``left_oid`` is 0 for a prefix one.

    Without ``function_id`` it is a shell: another has named it as commutator or negator.
    """

    NAMES: ClassVar[str] = "operator"

    left_oid: int
    right_oid: int
    result_oid: int = 0
    function_id: int = 0
    commutator_id: int = 0
    negator_id: int = 0
    restrict_id: int = 0
    join_id: int = 0
    hashes: bool = False
    merges: bool = False
    needs_pin: bool = False
    """It was made under cluster version 10 or later, so the trees that imply it have pinned it."""

    @property
    def signature(self) -> tuple[int, ...]:
        """The types of its operands."""
        return self.left_oid, self.right_oid

    def needs(self) -> Iterator[Need]:
        """Yield its types and functions."""
        functions = self.function_id, self.restrict_id, self.join_id
        return map(Need, (*self.signature, self.result_oid, *functions))


class UserCast(DatabaseObject, frozen=True, kw_only=True):
    """A cast; it has no name, and no owner but those of its types.

    ``context``: e explicit, a assignment, i implicit. ``method``: f function, i by text, b none.
    """

    NAMES: ClassVar[str] = "cast"

    source_oid: int
    target_oid: int
    function_id: int = 0
    context: str = "e"
    method: str = "f"
    needs_pin: bool = False
    """Stored trees use it only if they have pinned it. All see those of extensions, and those made
    before cluster version 10."""

    @property
    def signature(self) -> tuple[int, ...]:
        """From which type to which."""
        return self.source_oid, self.target_oid

    def needs(self) -> Iterator[Need]:
        """Yield its types and its function."""
        return map(Need, (*self.signature, self.function_id))


class EventTrigger(DatabaseObject, frozen=True, kw_only=True):
    """A function that DDL calls: for any command, or those in ``tags``.

    ``enabled``: O at the origin, R at a replica, A always, D never.
    """

    NAMES: ClassVar[str] = "event trigger"

    event: str
    function_id: int
    tags: tuple[str, ...] = ()
    enabled: str = "O"

    def needs(self) -> Iterator[Need]:
        """Yield its function."""
        yield Need(self.function_id)


class ProceduralLanguage(DatabaseObject, frozen=True, kw_only=True):
    """Owner, privileges and comment of a language, stored once a database has changed any.

    The languages themselves are built in, and keep their OIDs.
    """

    NAMES: ClassVar[str] = "language"
