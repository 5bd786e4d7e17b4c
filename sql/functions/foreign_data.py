"""The validator of options that PostgreSQL brings along.

Source: PostgreSQL docs, "CREATE FOREIGN DATA WRAPPER".
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from sql.catalog.descriptors.foreign import SERVER_CATALOG_OID, USER_MAPPING_CATALOG_OID
from sql.errors import SqlSyntaxError
from sql.functions.implementation import implements
from sql.functions.near_names import invalid_option

if TYPE_CHECKING:
    from sql.types.array import ArrayValue

_CONNECTION_OPTIONS: Final = {
    SERVER_CATALOG_OID: (
        *("authtype", "service", "connect_timeout", "dbname", "host", "hostaddr", "port", "tty"),
        *("options", "requiressl", "sslmode", "gsslib"),
    ),
    USER_MAPPING_CATALOG_OID: ("user", "password"),
}


@implements("postgresql_fdw_validator(_text,oid)")
def _validate(options: ArrayValue, catalog_oid: int) -> bool:
    valid = _CONNECTION_OPTIONS.get(catalog_oid, ())
    for option in options.elements:
        name = str(option).partition("=")[0]
        if name not in valid:
            raise invalid_option(SqlSyntaxError, name, valid)
    return True
