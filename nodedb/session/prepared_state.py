"""Describes prepared statements to another process, and makes them again from that.

A statement travels as its own text, with the rules by which that text was parsed and all that its
analysis has settled. The other process parses it again, and plans it when it is first used.

A PREPARE may stand in a longer *source*, such as a message of several statements.
``pg_prepared_statements`` shows the source, and positions count from its start. Each source is sent
once, however many statements it has.
"""

from __future__ import annotations

from contextlib import suppress
from typing import TYPE_CHECKING
from zlib import crc32

from nodedb.session.context.prepared import LiteralSettings, PreparedStatement, declared_type
from nodedb.session.execution.preparing import carries_parameters, named_in, plan_restored
from nodedb.session.execution.result_shape import shape_of
from nodedb.session.peers.message import PreparedState
from nodedb.session.plans.plan_cache import is_dml
from sql.binder.literals.enum_literals import EnumLiterals
from sql.errors import SqlError
from sql.parser.rules import STANDARD, Rules

if TYPE_CHECKING:
    from collections.abc import Sequence

    from nodedb.session.context.context import SessionContext

ParsedTexts = dict[int, tuple[str, tuple[int, ...]]]
"""Texts of Parse messages and the type OIDs of their parameters, by ``checksum_of``."""


def checksum_of(text: str, oids: Sequence[int]) -> int:
    """Return what tells the Parse messages of a batch apart; never 0."""
    return crc32(text.encode(), crc32(b"".join(oid.to_bytes(4, "big") for oid in oids))) | 1 << 32


def describe(
    prepared: PreparedStatement, sources: dict[str, int], *, with_text: bool
) -> PreparedState:
    """Describe a statement, and number its source. A gateway has the texts of its batch already."""
    text, checksum, place = prepared.text, 0, None
    oids = tuple(0 if each is None else each.oid for each in prepared.declared_types)
    if prepared.from_sql:
        if prepared.length < len(text):
            place = sources.setdefault(text, len(sources)), prepared.start
            text = text[prepared.start : prepared.start + prepared.length]
    elif not with_text:
        text, oids, checksum = "", (), checksum_of(text, oids)
    shape = prepared.shape
    if prepared.name and prepared.plan is not None and prepared.columns is not None:
        shape = shape_of(prepared.columns)
    return PreparedState(
        *(prepared.name, text, oids, prepared.from_sql, prepared.prepared_at, checksum, shape),
        literal_settings=prepared.literal_settings,
        settled_oids=prepared.settled_oids,
        enum_literals=prepared.enum_literals,
        rules=prepared.rules,
        place=place,
    )


def restore(
    session: SessionContext, state: PreparedState, sources: Sequence[str], parsed: ParsedTexts
) -> None:
    """Give a session the described statement. One that cannot be made again does not exist."""
    text, oids = state.text, state.parameter_oids
    if state.checksum:
        text, oids = parsed.get(state.checksum, ("", ()))
    rules = session.settings.rules
    if state.rules is not None:
        rules = STANDARD if state.rules == STANDARD else Rules(*state.rules)
    source, start = (text, 0) if state.place is None else (sources[state.place[0]], state.place[1])
    session.prepared.pop(state.name, None)
    try:
        if not state.is_sql:
            statement = session.node.plans.parse_one(text, rules)
        elif (statement := named_in(" " * start + text, state.name, rules)) is None:
            return
    except SqlError:
        return
    prepared = PreparedStatement(state.name, source, statement, tuple(map(declared_type, oids)))
    prepared.from_sql, prepared.start, prepared.length = state.is_sql, start, len(text)
    prepared.rules, prepared.shape, prepared.settled_oids = rules, state.shape, state.settled_oids
    if state.literal_settings is not None:
        prepared.literal_settings = LiteralSettings(*state.literal_settings)
    if state.enum_literals is not None:
        prepared.enum_literals = EnumLiterals(*state.enum_literals)
    prepared.prepared_at = state.prepared_at or session.query_start
    prepared.is_unplanned = statement is not None and (
        is_dml(statement) or carries_parameters(statement)
    )
    session.prepared[state.name] = prepared


def keep_parsed(session: SessionContext, name: str, text: str, oids: Sequence[int]) -> None:
    """Make a statement that a Parse message brought, without executing anything."""
    restore(session, PreparedState(name, text, tuple(oids), is_sql=False, prepared_at=0), (), {})
    prepared = session.prepared.get(name)
    if prepared is not None and prepared.is_unplanned:
        with suppress(SqlError):  # Its first use reports that.
            plan_restored(session, prepared)
            prepared.settle_types()
