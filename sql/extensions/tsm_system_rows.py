"""tsm_system_rows: the handler whose presence lets the binder accept SYSTEM_ROWS.

Source: PostgreSQL docs, "tsm_system_rows".
"""

from typing import Final

from sql.catalog.packaging.modules import Module
from sql.types.plain_io import refusing

MODULE: Final = Module("tsm_system_rows")
MODULE.function("system_rows(internal) RETURNS tsm_handler", options="STRICT")(
    refusing("cannot accept a value of type internal")
)
