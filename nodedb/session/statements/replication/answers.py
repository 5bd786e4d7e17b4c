"""The results of replication commands, except for START_REPLICATION.

Source: PostgreSQL docs, "Streaming Replication Protocol".
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from nodedb.derived.feed.lsn import lsn_of
from nodedb.session.context.api import Result, ResultColumn
from nodedb.session.context.system_identifier import system_identifier
from nodedb.session.execution.as_of import forbid_writes
from nodedb.session.statements.replication.commands import (
    IdentifySystem,
    SlotToAlter,
    SlotToCreate,
    SlotToDrop,
)
from nodedb.session.statements.replication.creating import create_slot
from nodedb.session.statements.replication.decoding import (
    refuse_two_phase,
)
from nodedb.session.statements.replication.plugin import option_flag
from nodedb.session.statements.transaction_control.snapshots import export_timestamp
from sql.errors import InternalError, InvalidParameterValue, SqlSyntaxError, UndefinedObject
from sql.functions.services.slots import check_failover
from sql.types.catalog import INT4, TEXT
from sql.types.scalar_text import pg_lsn_out

if TYPE_CHECKING:
    from nodedb.session.context.context import SessionContext
    from nodedb.session.statements.replication.commands import Options
    from nodedb.txn.transaction import Transaction

_TIMELINE: Final = 1
"""There is one history: a new leader goes on with it."""
_SYSTEM_COLUMNS: Final = (
    ResultColumn("systemid", TEXT),
    ResultColumn("timeline", INT4),
    ResultColumn("xlogpos", TEXT),
    ResultColumn("dbname", TEXT),
)
_SLOT_COLUMNS: Final = tuple(
    ResultColumn(name, TEXT)
    for name in ("slot_name", "consistent_point", "snapshot_name", "output_plugin")
)


async def answer(
    session: SessionContext,
    command: IdentifySystem | SlotToCreate | SlotToAlter | SlotToDrop,
    held: list[Transaction],
) -> Result:
    """Carry a command out; a snapshot is exported until what is added to ``held`` rolls back."""
    slots = session.node.slots
    match command:
        case IdentifySystem():
            lsn = pg_lsn_out(await slots.current_lsn(session.interrupts))
            row = str(system_identifier(session)), _TIMELINE, lsn, session.catalog().database_name
            return Result("IDENTIFY_SYSTEM", _SYSTEM_COLUMNS, [row])
        case SlotToCreate():
            return await _create_slot(session, command, held)
        case SlotToAlter(name, options):
            await slots.catch_up(session.interrupts)
            if (slot := slots.find(name)) is None:
                raise UndefinedObject(f'replication slot "{name}" does not exist')
            failover = _check_options(options, is_temporary=bool(slot.is_temporary))
            if "failover" in dict(options):
                await slots.set_failover(name, session.process_id, failover=failover)
            return Result("ALTER_REPLICATION_SLOT")
        case SlotToDrop(name, waits):
            await slots.drop(name, session.process_id, session.interrupts, waits=waits)
            return Result("DROP_REPLICATION_SLOT")


async def _create_slot(
    session: SessionContext, command: SlotToCreate, held: list[Transaction]
) -> Result:
    failover = _check_options(command.options, "snapshot", is_temporary=command.is_temporary)
    snapshot = _snapshot_action(command.options)
    _check_transaction(session, snapshot)
    slot = await create_slot(
        session, command.name, command.plugin, is_temporary=command.is_temporary, failover=failover
    )
    name = None
    if snapshot == "use":
        await session.node.transactions.settle_at(slot.confirmed, session.interrupts)
        session.block.ensure_transaction(session.query_start)
        session.block.read_at(slot.confirmed)
        forbid_writes(session)
    elif snapshot == "export":
        await session.node.transactions.settle_at(slot.confirmed, session.interrupts)
        name, holder = export_timestamp(session, slot.confirmed)
        held.append(holder)
    row = slot.name, pg_lsn_out(lsn_of(slot.confirmed)), name, slot.plugin
    return Result("CREATE_REPLICATION_SLOT", _SLOT_COLUMNS, [row])


def _check_options(options: Options, *further: str, is_temporary: bool) -> bool:
    """Check a slot's options, and return ``failover``."""
    given = dict(options)
    if len(given) < len(options) or "reserve_wal" in given:
        raise SqlSyntaxError("conflicting or redundant options")
    for name in given.keys() - {"failover", "two_phase", *further}:
        raise InternalError(f"unrecognized option: {name}")
    if option_flag("two_phase", given.get("two_phase", "off")):
        raise refuse_two_phase()
    if failover := option_flag("failover", given.get("failover", "off")):
        check_failover(is_temporary=is_temporary)
    return failover


def _snapshot_action(options: Options) -> str:
    action = dict(options).get("snapshot", "export")
    if action is None or action not in ("export", "nothing", "use"):
        raise InvalidParameterValue(
            f'unrecognized value for CREATE_REPLICATION_SLOT option "snapshot": "{action or ""}"'
        )
    return action


def _check_transaction(session: SessionContext, snapshot: str) -> None:
    """Refuse a snapshot that the session's transaction, or its lack of one, cannot go with."""
    block, rule = session.block, ""
    if snapshot == "export" and block.state != "idle":
        rule = "must not be called inside a transaction"
    elif snapshot == "use" and block.state != "open":
        rule = "must be called inside a transaction"
    elif snapshot == "use" and session.settings.get("transaction_isolation") != "repeatable read":
        rule = "must be called in REPEATABLE READ isolation mode transaction"
    elif snapshot == "use" and (block.has_snapshot or block.is_touched):
        rule = "must be called before any query"
    if rule:
        raise InternalError(f"CREATE_REPLICATION_SLOT ... (SNAPSHOT '{snapshot}') {rule}")
