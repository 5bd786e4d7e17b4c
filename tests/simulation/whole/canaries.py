"""Mistakes in whole nodes. ``test_canaries.py`` has a scenario for each.

``--canaries`` plants them in a random run, which shows whether its workloads would notice.
"""

from types import SimpleNamespace

import pytest
from msgspec.structs import replace

from nodedb.kv.group import DataGroup
from nodedb.kv.keys import prefix_range
from nodedb.kv.locks.spilled import SpilledLocks
from nodedb.kv.versions import old_versions
from nodedb.server.cron.rounds import SchedulingRound
from nodedb.server.cron.run import ScheduledRun
from nodedb.session import prepared_state
from nodedb.session.context.attachments import Attachment
from nodedb.session.context.context import SessionContext
from nodedb.session.context.sequence_values import SequenceValues
from nodedb.session.execution.admission import FastAdmission
from nodedb.txn.checks import Checks
from nodedb.txn.global_locks.client import GlobalLockClient
from nodedb.txn.replicated import gates
from nodedb.txn.replicated.mirrors import Mirrors
from nodedb.txn.rows.writes import parent_locks
from nodedb.txn.sharding import routed_commit
from sql.ast.utility import PrepareStatement
from sql.parser import parse_statements

_PATCH = pytest.MonkeyPatch()
_plant = _PATCH.setattr


def remove_all() -> None:
    """Take the mistakes out of this process again."""
    _PATCH.undo()


def reparses_the_message() -> None:
    """A prepared statement travels as its whole message, whose first PREPARE of the name counts."""
    describe = prepared_state.describe

    def with_its_message(prepared, *more, **named):
        state = describe(prepared, *more, **named)
        return replace(state, text=prepared.text, place=None) if prepared.from_sql else state

    def first_named(text, name, rules):
        statements = (each.statement for each in parse_statements(text, rules))
        prepares = (each for each in statements if isinstance(each, PrepareStatement))
        return next(each.statement for each in prepares if each.name == name)

    _plant(prepared_state, "describe", with_its_message)
    _plant(prepared_state, "named_in", first_named)


def burns_the_sequence_cache() -> None:
    """The unused values of a CACHE do not travel with a forwarded session."""
    export = SequenceValues.export
    _plant(SequenceValues, "export", lambda values: replace(export(values), cached=None))


def trusts_ddl_without_rows() -> None:
    """A commit that changes only the catalog is not validated."""
    _plant(routed_commit, "_relies_on_groups", lambda _: False)


def repeats_outside_effects() -> None:
    """A forwarded statement may run again although it has consumed a slot's changes."""

    async def tell_nobody(_session) -> None:
        pass

    _plant(SessionContext, "before_outside_effect", tell_nobody)


def clears_rows_before_history() -> None:
    """A dropped table loses its rows first, and the collector counts on a newest version."""
    clear = DataGroup._clear_some

    def rows_first(group, prefix, limit):
        if keys := group.rows.scan_keys(*prefix_range(prefix), limit):
            return group._clear_rows(prefix, len(keys))
        return clear(group, prefix, limit)

    _plant(DataGroup, "_clear_some", rows_first)
    _plant(old_versions, "_CLEARED", None)


def takes_stale_snapshots() -> None:
    """A process does without the oracle even for tables that it does not lead (PROTOCOL rule 98)."""
    _plant(Checks, "leads_snapshot_tables", False)


def forgets_spilled_locks() -> None:
    """A row lock keeps nobody out once its owner's locks have reached the disk."""

    def forgetful(method):
        return lambda rows, keys: 0 if rows._map.spilled_bytes else method(rows, keys)

    _plant(SpilledLocks, "mode_of", forgetful(SpilledLocks.mode_of))
    _plant(SpilledLocks, "strongest_of", forgetful(SpilledLocks.strongest_of))


def keeps_revoked_mirrors() -> None:
    """A process goes on reading its mirror after a writer has asked for the gate (rule 168)."""
    on_message = GlobalLockClient._on_message

    def telling_no_mirror(client, message) -> None:
        tell, client.on_cached_lock = client.on_cached_lock, lambda _resource: None
        on_message(client, message)
        client.on_cached_lock = tell

    _plant(GlobalLockClient, "_on_message", telling_no_mirror)


def mirrors_need_no_lease() -> None:
    """A process reads its mirrors until it hears that it was fenced (rule 168)."""
    current = Mirrors.current

    def without_lease(mirrors, table):
        liveness, mirrors._liveness = mirrors._liveness, SimpleNamespace(may_serve=True)
        found = current(mirrors, table)
        mirrors._liveness = liveness
        return found

    _plant(Mirrors, "current", without_lease)


def ignores_parent_locks() -> None:
    """A row of a replicated table goes although a foreign key check relies on it (rule 169)."""
    _plant(parent_locks, "held_here", lambda _locks, _table_id: [])


def trusts_mirrored_reads() -> None:
    """A SERIALIZABLE commit takes every replicated table to be unchanged (rule 170)."""
    validate = gates.validate_here

    def trusting(running, mirrors, *more) -> None:
        validate(running, SimpleNamespace(by_prefix=mirrors.by_prefix, at=lambda *_: True), *more)

    _plant(gates, "validate_here", trusting)


def reads_the_present_fast() -> None:
    """The fast path answers a stale read with the newest row (rule 48)."""
    admit = FastAdmission.admit

    def as_if_in_the_present(admission, has_waited=False) -> bool:
        block = admission._block
        timestamp, block.read_timestamp = block.read_timestamp, 0
        found = admit(admission, has_waited)
        block.read_timestamp = timestamp
        return found

    _plant(FastAdmission, "admit", as_if_in_the_present)


def forgets_a_runs_commit() -> None:
    """A scheduled command commits without the record that says so."""
    _plant(ScheduledRun, "write_records", Attachment.write_records)


def gives_claims_up() -> None:
    """A new leader fails the scheduled runs that it inherits, instead of repeating them."""
    _plant(
        SchedulingRound, "_resolve", lambda round_, claim, _run: round_._end(claim, "failed", "")
    )


CANARIES = {
    canary.__name__: canary
    for canary in (
        reparses_the_message,
        burns_the_sequence_cache,
        forgets_spilled_locks,
        trusts_ddl_without_rows,
        repeats_outside_effects,
        clears_rows_before_history,
        takes_stale_snapshots,
        keeps_revoked_mirrors,
        mirrors_need_no_lease,
        ignores_parent_locks,
        trusts_mirrored_reads,
        reads_the_present_fast,
        forgets_a_runs_commit,
        gives_claims_up,
    )
}
