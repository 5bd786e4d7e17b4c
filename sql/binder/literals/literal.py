"""Reading unknown literals at bind time, as far as their value does not depend on the session.

Plans are cached, so what ``DateStyle``, ``TimeZone``, the clock or a role decides stays a cast of
text that execution evaluates: dates and times not in full ISO form, words such as 'now', names of
roles and schemas. Those of functions, operators, types and relations are resolved here.
A statement that a client prepares by name, and a definition that is stored, read their dates and
times once all the same (``sql.binder.literals.time_literals``).

Source: PostgreSQL docs, "Constants of Other Types", "Object Identifier Types".
"""

from __future__ import annotations

import re
from contextlib import suppress
from typing import TYPE_CHECKING, Final

from msgspec.structs import replace

from sql.ast.query import QualifiedName, StringLiteral
from sql.binder.bound import BoundExpr, CastExpr, Const
from sql.catalog.catalog import relation_oid
from sql.catalog.descriptor import PG_CATALOG_ID
from sql.catalog.lookup.row_types import types_within
from sql.catalog.trees import PINNED_REG_TYPES
from sql.errors import InvalidName, SqlError
from sql.functions.naming.reg import RegResolver
from sql.types.base import NO_TYPMOD, SqlType
from sql.types.catalog import (
    BIT,
    CID,
    DATE,
    INTERVAL,
    REGCLASS,
    REGCOLLATION,
    REGCONFIG,
    REGDICTIONARY,
    REGNAMESPACE,
    REGOPER,
    REGOPERATOR,
    REGPROC,
    REGPROCEDURE,
    REGROLE,
    REGTYPE,
    TEXT,
    TIME,
    TIMESTAMP,
    TIMESTAMPTZ,
    TIMETZ,
    XID,
    XID8,
    XML,
    type_by_name,
)
from sql.types.io import FormatContext, text_input
from sql.types.scalar_text import oid_in
from sql.types.scalars.bits import bits_in
from sql.types.scalars.xml import document_fault
from sql.versions import POSTGRES_18, Change

if TYPE_CHECKING:
    from sql.ast.query import TypeCast
    from sql.catalog.catalog import Catalog
    from sql.span import Span

_ISO_DATE: Final = re.compile(r"\s*\d{4}-\d\d?-\d\d?\s*")
_ISO_TIME: Final = re.compile(r"\s*\d\d?:\d\d(:\d\d(\.\d+)?)?\s*")
_ISO_TIMESTAMP: Final = re.compile(r"\s*\d{4}-\d\d?-\d\d?([ T]\d\d?:\d\d(:\d\d(\.\d+)?)?)?\s*")
_ISO_ZONED: Final = re.compile(
    r"\s*\d{4}-\d\d?-\d\d?[ T]\d\d?:\d\d(:\d\d(\.\d+)?)?\s*(Z|[+-]\d\d?(:?\d\d)?)\s*"
)
_ISO_TIME_ZONED: Final = re.compile(r"\s*\d\d?:\d\d(:\d\d(\.\d+)?)?\s*(Z|[+-]\d\d?(:?\d\d)?)\s*")
_INFINITIES: Final = ("infinity", "-infinity")
_FIXED_FORMS: Final = {
    DATE: _ISO_DATE,
    TIME: _ISO_TIME,
    TIMESTAMP: _ISO_TIMESTAMP,
    TIMESTAMPTZ: _ISO_ZONED,
    TIMETZ: _ISO_TIME_ZONED,
}
_BUILT_IN_NAMES: Final = frozenset(
    (REGPROC, REGPROCEDURE, REGOPER, REGOPERATOR, REGTYPE, REGCONFIG, REGDICTIONARY)
)
_SESSION_TYPES: Final = _BUILT_IN_NAMES | {REGROLE, REGNAMESPACE, REGCOLLATION, REGCLASS}


def _checking(date_style: str, abbreviations: str = "Default") -> FormatContext:
    context = FormatContext()
    context.abbreviations = abbreviations
    context.now = 0
    context.date_style = date_style
    return context


_CHECKING: Final = (
    *(_checking(f"ISO, {order}") for order in ("MDY", "DMY", "YMD")),
    _checking("ISO, MDY", "Australia"),
)
_ELSEWHERE: Final = FormatContext(time_zone="Asia/Tokyo", now=1 << 40)
"""A context with another time zone and date than the ones that literals are checked in."""
_TIME_RANGE_NAMES: Final = frozenset(
    f"{bound}{kind}" for bound in ("date", "ts", "tstz") for kind in ("range", "multirange")
)
_SQL_STYLE: Final = FormatContext(interval_style="sql_standard")
"""The interval style in which a leading minus applies to all fields."""
_STRICT: Final = FormatContext().changed(postgres=POSTGRES_18)
_ONCE_LENIENT: Final = frozenset((INTERVAL, XID, XID8, CID))
_ABBREVIATION: Final = re.compile(r":\d\d[\d. ]*[A-Z]{3,5}\b")
"""Finds a time zone's abbreviation, which perhaps only the session's zone knows."""
_NAME_PART: Final = re.compile(r'\s*(?:"((?:[^"]|"")+)"|([^\s".]+))\s*')


def read_literal(
    catalog: Catalog, literal: Const, target: SqlType, typmod: int = NO_TYPMOD
) -> BoundExpr:
    """Read a literal's text as a value of ``target``. Raises the type's input errors.

    Without place.
    """
    text = literal.value
    assert isinstance(text, str)
    form = _FIXED_FORMS.get(target)
    if form is not None:
        if form.fullmatch(text) is None and text not in _INFINITIES:
            _check_date(text, target)
            return _at_execution(literal, target, typmod)
    elif _has_fixed_elements(text, target):
        return Const(text_input(target)(text, typmod), target, typmod, literal.span)
    elif target.descriptor_id:
        return _read_user_type(catalog, literal, target)
    elif target is REGCLASS:
        return _read_regclass(catalog, literal)
    elif target in _BUILT_IN_NAMES:
        return Const(RegResolver(catalog).input(target, text), target, typmod, literal.span)
    elif target in (REGROLE, REGNAMESPACE, REGCOLLATION):
        RegResolver(catalog).input(target, text)  # Fails here, where the place is known.
        return _at_execution(literal, target, typmod)
    elif (
        target in _SESSION_TYPES
        or (
            target.element is not None
            and (target.element in _FIXED_FORMS or target.element in _SESSION_TYPES)
        )
        or (
            (target.element or target).name in _TIME_RANGE_NAMES
            and _depends_on_session(text, target)
        )
    ):
        return _at_execution(literal, target, typmod)
    value = text_input(target)(text, typmod)
    if target.element is not None and "null" in text.lower():
        # The value depends on array_nulls, so it is read at execution. Its syntax is checked by
        # now.
        return _at_execution(literal, target, typmod)
    if target is XML.array or (target is XML and document_fault(text)):
        # Whether the text is valid depends on xmloption.
        return _at_execution(literal, target, typmod)
    if target is INTERVAL and "-" in text and text_input(target, _SQL_STYLE)(text, typmod) != value:
        return _at_execution(literal, target, typmod)
    return Const(value, target, typmod, literal.span)


def _has_fixed_elements(text: str, target: SqlType) -> bool:
    """Tell whether a text is an array of dates or times that all sessions read alike."""
    if target.element is None or (form := _FIXED_FORMS.get(target.element)) is None:
        return False
    assert TEXT.array is not None
    try:
        elements = text_input(TEXT.array)(text, NO_TYPMOD).elements
    except SqlError:
        return False
    return all(each is None or each in _INFINITIES or form.fullmatch(each) for each in elements)


def check_strictly(catalog: Catalog, text: str, target: SqlType, typmod: int) -> None:
    """Refuse a literal that PostgreSQL 15 reads, if the session's version does not."""
    if (
        target.element or target
    ) in _ONCE_LENIENT and Change.STRICT_INPUT in catalog.postgres.changes:
        text_input(target, _STRICT)(text, typmod)


def _read_user_type(catalog: Catalog, literal: Const, target: SqlType) -> BoundExpr:
    """Read a value now unless the session has a say in any part of it."""
    parts = types_within(catalog, target)
    if any(part in _FIXED_FORMS or part in _SESSION_TYPES or part is INTERVAL for part in parts):
        return _at_execution(literal, target, NO_TYPMOD)
    context = FormatContext(reg_resolver=RegResolver(catalog))
    context.reads_weakly = catalog.reads_weakly
    value = text_input(target, context)(literal.value, NO_TYPMOD)
    if "null" in literal.value.lower() and any(part.is_array for part in parts):
        with suppress(SqlError):
            without_nulls = text_input(target, context.changed(array_nulls=False))
            if without_nulls(literal.value, NO_TYPMOD) != value:
                return _at_execution(literal, target, NO_TYPMOD)
    return Const(value, target, NO_TYPMOD, literal.span)


def bit_const(digits: str, span: Span) -> Const:
    """Make the constant of ``B'01'`` or ``X'1F'``. Raises 22P02."""
    try:
        return Const(bits_in(digits), BIT, span=span)
    except SqlError as error:
        raise error.at(span) from None


def _check_date(text: str, target: SqlType) -> None:
    """Report syntax that no setting makes right.

    Everything else waits for the session's settings.
    """
    first: SqlError | None = None
    for context in _CHECKING:
        try:
            text_input(target, context)(text, NO_TYPMOD)
        except SqlError as error:
            first = first or error
        else:
            return
    if first is not None and not _ABBREVIATION.search(text):
        raise first


def _depends_on_session(text: str, target: SqlType) -> bool:
    """Tell whether sessions may read a text differently; not if all of them refuse it."""
    values = []
    for context in (*_CHECKING, _ELSEWHERE):
        try:
            values.append(text_input(target, context)(text, NO_TYPMOD))
        except SqlError:
            values.append(None)
    return any(value != values[0] for value in values)


def _at_execution(literal: Const, target: SqlType, typmod: int) -> CastExpr:
    operand = Const(literal.value, TEXT, NO_TYPMOD, literal.span)
    return CastExpr(operand, target, "text", typmod=typmod, explicit=False, span=literal.span)


def split_name(text: str) -> list[str]:
    """Split ``schema."Table"`` into folded parts. Raises InvalidName (42602)."""
    parts: list[str] = []
    position = 0
    while True:
        match = _NAME_PART.match(text, position)
        if match is None:
            raise InvalidName("invalid name syntax")
        quoted, plain = match.groups()
        parts.append(plain.lower() if quoted is None else quoted.replace('""', '"'))
        position = match.end()
        if position == len(text):
            return parts
        if text[position] != ".":
            raise InvalidName("invalid name syntax")
        position += 1


def _read_regclass(catalog: Catalog, literal: Const) -> Const:
    text: str = literal.value
    if text == "-":
        return Const(0, REGCLASS, NO_TYPMOD, literal.span)
    if text.isdigit():
        return Const(oid_in(text), REGCLASS, NO_TYPMOD, literal.span)
    parts = split_name(text)
    if len(parts) > 3:
        raise InvalidName(f"improper qualified name (too many dotted names): {text}")
    schema, database = (*parts[-2::-1], "", "")[:2]
    relation = catalog.find_relation(QualifiedName(parts[-1], schema, database))
    if relation is None:
        # Indexes are no relations to a query, but have OIDs: pg_class knows them.
        return Const(RegResolver(catalog).relation_id(text), REGCLASS, NO_TYPMOD, literal.span)
    return Const(relation_oid(relation), REGCLASS, NO_TYPMOD, literal.span)


def with_built_in_oid(catalog: Catalog, node: TypeCast) -> TypeCast:
    """Give a stored ``'english'::regconfig`` its OID if the search path might hide that object.

    A stored tree has the OIDs of users' objects already, but only the names of built-in ones.
    """
    name, operand = node.type_name, node.operand
    if name.name not in PINNED_REG_TYPES or name.type_id or name.array_dimensions:
        return node
    if type(operand) is StringLiteral and catalog.search_path_ids()[0] != PG_CATALOG_ID:
        sql_type = type_by_name(name.name)
        assert sql_type is not None, name
        with suppress(SqlError):
            oid = RegResolver(catalog).input(sql_type, f"pg_catalog.{operand.value}")
            return replace(node, operand=replace(operand, value=str(oid)))
    return node
