"""moddatetime: a trigger that stamps a column with the time of each update.

Source: PostgreSQL docs, "spi".
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from sql.catalog.packaging.modules import Module
from sql.errors import InternalError, TriggeredActionException
from sql.functions.programs import ModuleProgram
from sql.functions.times.zones import session_zone, to_local
from sql.types.catalog import TIMESTAMP, TIMESTAMPTZ
from sql.types.typmod import apply_typmod

if TYPE_CHECKING:
    from sql.functions.programs import TriggerCall
    from sql.programs.host import ProgramHost
    from sql.types.base import Row

MODULE: Final = Module("moddatetime")


@MODULE.function("moddatetime() RETURNS trigger", options="")
@ModuleProgram
def _stamp(call: TriggerCall, host: ProgramHost, _old: Row | None, new: Row) -> Row:
    faults = {
        ": must be fired for row": call.level != "ROW",
        ": must be fired before event": call.timing != "BEFORE",
        f": cannot process {call.operation} events": call.operation != "UPDATE",
        f" ({call.relation.name}): A single argument was expected": len(call.arguments) != 1,
    }
    if fault := next((text for text, is_so in faults.items() if is_so), ""):
        raise InternalError(f"moddatetime{fault}")
    (name,), table = call.arguments, call.relation.name
    at = next((at for at, field in enumerate(call.fields) if field[0] == name), None)
    if at is None:
        raise TriggeredActionException(f'"{table}" has no attribute "{name}"')
    _, sql_type, typmod = call.fields[at]
    if sql_type not in (TIMESTAMP, TIMESTAMPTZ):
        raise TriggeredActionException(
            f'attribute "{name}" of "{table}" must be type TIMESTAMP or TIMESTAMPTZ'
        )
    now = host.context.transaction_timestamp
    if sql_type is TIMESTAMP:
        now = to_local(now, session_zone(host.context))
    return (*new[:at], apply_typmod(sql_type, now, typmod, explicit=False), *new[at + 1 :])
