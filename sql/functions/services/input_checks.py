"""Whether a text is valid input for a type, and other questions about types by name.

Source: PostgreSQL docs, "Data Validity Checking Functions", "System Catalog Information Functions".
"""

from typing import Final

from sql.errors import (
    CheckViolation,
    FeatureNotSupported,
    InvalidParameterValue,
    NotNullViolation,
    SqlError,
    SqlSyntaxError,
)
from sql.functions.containers.domains import check_value
from sql.functions.context import ExecutionContext
from sql.functions.implementation import implements
from sql.functions.naming.object_names import type_place
from sql.functions.naming.reg import RegResolver
from sql.functions.tables import SIGNATURE_BY_KEY
from sql.rewording import reword
from sql.types.base import NO_TYPMOD, SqlType
from sql.types.catalog import JSONPATH, RECORD, REGTYPE, type_by_oid
from sql.types.io import text_input
from sql.types.record import RecordValue, row_maker
from sql.versions import POSTGRES_18

_OF_INPUT: Final = ("22", "3F", "42", "54000", "54023")
"""The SQLSTATEs, or their classes, that blame a text."""
_ERROR_ROW: Final = row_maker(
    tuple((*each, NO_TYPMOD) for each in SIGNATURE_BY_KEY["pg_input_error_info(text,text)"].columns)
)


def is_input_fault(error: SqlError, sql_type: SqlType) -> bool:
    """Tell whether an error only says that a text is no value of a type.

    A missing privilege says more, and so does an object's name that SQL's grammar refuses.
    """
    if (sql_type.element or sql_type).base.category == "N":  # The reg types are among these.
        if isinstance(error, SqlSyntaxError):
            return error.message.startswith("invalid type name")
        if isinstance(error, InvalidParameterValue):  # It is about a modifier in a type's name.
            return False
    elif isinstance(error, FeatureNotSupported):
        return (sql_type.element or sql_type).base in (RECORD, JSONPATH)
    return error.sqlstate.startswith(_OF_INPUT) and error.sqlstate != "42501"


def _fault(context: ExecutionContext, text: str, type_name: str) -> SqlError | None:
    key = "type named", type_name
    if key not in context.cache:
        context.cache[key] = RegResolver(context.catalog).type_with_modifier(type_name)
    sql_type, typmod = context.cache[key]
    try:
        value = text_input(sql_type, context.format)(text, typmod)
    except SqlError as error:
        if not is_input_fault(error, sql_type):
            raise
        return error
    try:
        check_value(context, sql_type, value)
    except (CheckViolation, NotNullViolation) as error:
        if error.has_call_stack:  # A routine has failed, which a constraint has called.
            raise
        return error
    return None


@implements("pg_input_is_valid(text,text)", context=True)
def _is_valid(context: ExecutionContext, text: str, type_name: str) -> bool:
    return _fault(context, text, type_name) is None


@implements("pg_input_error_info(text,text)", context=True)
def _error_info(context: ExecutionContext, text: str, type_name: str) -> RecordValue:
    error = _fault(context, text, type_name)
    if error is None:
        return _ERROR_ROW((None, None, None, None))
    reword(error, POSTGRES_18)
    return _ERROR_ROW((error.message, error.detail or None, error.hint or None, error.sqlstate))


@implements("to_regtypemod(text)", context=True)
def _modifier(context: ExecutionContext, type_name: str) -> int | None:
    try:
        return RegResolver(context.catalog).type_with_modifier(type_name)[1]
    except SqlError as error:
        if not is_input_fault(error, REGTYPE):
            raise
        return None


@implements("pg_basetype(regtype)", context=True)
def _base_type(context: ExecutionContext, oid: int) -> int | None:
    if type_place(context.catalog, oid) is None:
        return None
    found = type_by_oid(oid)
    return oid if found is None else found.base.oid
