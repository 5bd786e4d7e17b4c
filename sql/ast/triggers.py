"""Statements about triggers and rules. Syntax only: nothing here is resolved or checked."""

from typing import Literal

from sql.ast.node import Node, ObjectDdl
from sql.ast.query import DmlStatement, Expression, QualifiedName
from sql.span import NO_SPAN, Span

TriggerTiming = Literal["before", "after", "instead of"]
TriggerEvent = Literal["insert", "delete", "update", "truncate"]
Firing = Literal["O", "D", "R", "A"]
"""As pg_trigger.tgenabled: at the origin, disabled, on a replica, always."""


class TransitionName(Node, frozen=True):
    """``OLD | NEW  TABLE | ROW [AS] name`` after REFERENCING."""

    name: str
    is_new: bool
    is_table: bool


class CreateTrigger(ObjectDdl, frozen=True):
    """``CREATE [OR REPLACE] [CONSTRAINT] TRIGGER``; ``columns`` are those of UPDATE OF."""

    name: str
    table: QualifiedName
    timing: TriggerTiming
    events: tuple[TriggerEvent, ...]
    function: QualifiedName
    arguments: tuple[str, ...] = ()
    for_each_row: bool = False
    columns: tuple[str, ...] = ()
    condition: Expression | None = None
    transitions: tuple[TransitionName, ...] = ()
    or_replace: bool = False
    is_constraint: bool = False
    referenced_table: QualifiedName | None = None
    deferrable: bool = False
    initially_deferred: bool = False
    span: Span = NO_SPAN

    @property
    def command(self) -> str:
        """The command tag."""
        return "CREATE TRIGGER"


class RuleNotify(Node, frozen=True):
    """``NOTIFY channel [, payload]`` as the action of a rule."""

    channel: str
    payload: str = ""


class CreateRule(ObjectDdl, frozen=True):
    """``CREATE [OR REPLACE] RULE``; no ``actions`` for DO NOTHING."""

    name: str
    table: QualifiedName
    event: Literal["select", "insert", "update", "delete"]
    condition: Expression | None
    is_instead: bool
    actions: tuple[DmlStatement | RuleNotify, ...]
    or_replace: bool = False
    span: Span = NO_SPAN

    @property
    def command(self) -> str:
        """The command tag."""
        return "CREATE RULE"


class SetFiring(Node, frozen=True):
    """``ENABLE [REPLICA | ALWAYS] | DISABLE  TRIGGER | RULE`` in ALTER TABLE.

    ``group`` is "all" or "user" in place of a ``name``.
    """

    kind: Literal["trigger", "rule"]
    firing: Firing
    name: str = ""
    group: Literal["", "all", "user"] = ""
    span: Span = NO_SPAN

    @property
    def words(self) -> str:
        """What messages call it."""
        verb = {"O": "ENABLE", "D": "DISABLE", "R": "ENABLE REPLICA", "A": "ENABLE ALWAYS"}
        return f"{verb[self.firing]} {self.kind} {self.group}".upper().rstrip()
