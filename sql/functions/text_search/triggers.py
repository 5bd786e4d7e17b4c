"""tsvector_update_trigger and tsvector_update_trigger_column.

Source: PostgreSQL docs, "Triggers for Automatic Updates".
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from sql.catalog.descriptors.text_search import TextSearchConfiguration
from sql.catalog.lookup.text_search_names import object_named
from sql.errors import (
    DatatypeMismatch,
    InternalError,
    InvalidParameterValue,
    NullValueNotAllowed,
    UndefinedColumn,
)
from sql.functions.naming.reg import split_name
from sql.functions.text_search.documents import texts_to_tsvector, to_tsvector
from sql.types.catalog import REGCONFIG, TEXT, TSVECTOR, VARCHAR

if TYPE_CHECKING:
    from sql.functions.context import ExecutionContext
    from sql.functions.programs import TriggerCall
    from sql.types.base import Row, SqlType


def update_vector(
    call: TriggerCall,
    context: ExecutionContext,
    _old: Row | None,
    new: Row | None,
    *,
    by_column: bool,
) -> Row:
    """Return the new row with the vector of its texts."""
    for is_wrong, fault in (
        (call.level != "ROW", "must be fired for row"),
        (call.timing != "BEFORE", "must be fired BEFORE event"),
        (new is None, "must be fired for INSERT or UPDATE"),
        (len(call.arguments) < 3, "arguments must be tsvector_field, ts_config, text_field1, ...)"),
    ):
        if is_wrong:
            raise InternalError(f"tsvector_update_trigger: {fault}")
    assert new is not None
    vector_name, source, *names = call.arguments
    target = _place(call, vector_name, "tsvector column", "tsvector", TSVECTOR)
    if by_column:
        configuration = new[_place(call, source, "configuration column", "regconfig", REGCONFIG)]
        if configuration is None:
            raise NullValueNotAllowed(f'configuration column "{source}" must not be null')
    elif len(parts := split_name(source)) < 2:
        raise InvalidParameterValue(
            f'text search configuration name "{source}" must be schema-qualified'
        )
    else:
        configuration = object_named(context.catalog, TextSearchConfiguration, parts).id
    places = [_place(call, name, "column", "a character", TEXT, VARCHAR) for name in names]
    texts = [new[at] for at in places if new[at] is not None]
    if len(texts) == 1:
        vector = to_tsvector(context, configuration, texts[0])
    else:
        vector = texts_to_tsvector(context, configuration, texts)
    return *new[:target], vector, *new[target + 1 :]


def _place(call: TriggerCall, name: str, noun: str, wanted: str, *types: SqlType) -> int:
    for at, (field, sql_type, _) in enumerate(call.fields):
        if field == name:
            if sql_type.base not in types:
                raise DatatypeMismatch(f'column "{name}" is not of {wanted} type')
            return at
    raise UndefinedColumn(f'{noun} "{name}" does not exist')
