"""The programs that are running in a session, and how they wait.

A program is a plain function, called amid a statement's expression. Where it has to wait it
suspends the session's fiber (``nodedb.runtime.fibers``). A point statement cannot be suspended:
under it a program runs for as long as it only computes, and ``before_effect`` has the statement
begin again by its general plan.

A subtransaction gets its savepoint at its first effect, so a block that only computes pays nothing
for its exception handlers.
"""

from __future__ import annotations

import sys
from typing import TYPE_CHECKING, Any, Final, TypeVar

from nodedb.runtime.errors import SurelyNotCommitted
from nodedb.runtime.fibers import own_fiber
from nodedb.runtime.scheduling.meter import SLICE_SECONDS
from nodedb.session.context.limits.timeouts import TimeCeilingReached
from nodedb.session.programs.variable_meter import VariableMeter
from nodedb.txn.buffer.write_buffer import COMMAND_STEP
from nodedb.txn.groups.confinement import UNCONFINED
from sql.catalog.options.ceilings import QUERY_MEMORY
from sql.errors import (
    AdminShutdown,
    CannotConnectNow,
    FeatureNotSupported,
    SqlError,
    StatementCompletionUnknown,
    StatementTooComplex,
)
from sql.functions.long_calls import TakesLong

if TYPE_CHECKING:
    from collections.abc import Callable, Coroutine, Iterable, Sequence

    from nodedb.session.context.context import SessionContext
    from nodedb.session.context.prepared import Portal
    from nodedb.txn.rows.store import StatementStore
    from sql.executor.at_once import Allowance
    from sql.functions.context import ExecutionContext, MemoryBudget
    from sql.functions.programs import TriggerCall
    from sql.types.base import Datum, Row

DEPTH_MAX: Final = COMMAND_STEP // 2
"""Programs inside each other; commands tell their depths apart up to twice as many."""
_CALLS_PER_CHECKPOINT: Final = 512
_LEVELS_PER_PROBE: Final = 4
_EPOCHS_MAX: Final = 64
_TENTATIVE_DEPTH_MAX: Final = 8
"""Triggers that call each other more deeply leave their statement to operators."""
NOT_CAUGHT: Final = (
    TimeCeilingReached,
    AdminShutdown,
    CannotConnectNow,
    StatementCompletionUnknown,
    SurelyNotCommitted,
    TakesLong,
)
"""Rolling back to a savepoint cannot recover from these errors."""
_Value = TypeVar("_Value")


class Activation:
    """One call of a program. Most have what the class has, which makes a call cheap."""

    arguments: Sequence[Datum] = ()
    may_commit = False
    is_resumed = False
    ignores_version = False
    trigger: TriggerCall | None = None
    old_rows: Iterable[Row] = ()
    new_rows: Iterable[Row] = ()
    store: StatementStore | None = None
    """What one that is not volatile reads, once it has."""
    pinned: tuple[Portal, ...] = ()

    def __init__(self, caller: ExecutionContext, is_volatile: bool) -> None:  # noqa: FBT001  each call makes one
        self.caller = caller
        self.is_volatile = is_volatile


class CallStack:
    """See the module; the part of ``sql.programs.host.ProgramHost`` that runs no statement."""

    def __init__(self, session: SessionContext) -> None:
        self.session = session
        self.context = session.make_context((), None)
        self.epoch = object()
        self.frames: list[Callable[[], str]] = []
        self.activations: list[Activation] = []
        self._epochs: dict[object, object] = {}
        self._subtransactions: list[int] = []
        """How many frames there were when each began."""
        self._savepoints: list[int] = []
        """The positions of the savepoints that the first of them have."""
        self._calls_left = _CALLS_PER_CHECKPOINT
        self._unwaiting_since = 0.0
        self._meter = VariableMeter(session.node, self._held)
        self._meter.ceiling = session.ceilings.get(QUERY_MEMORY)

    @property
    def variable_check(self) -> Callable[[], None] | None:
        """What a program calls between its statements; None without a memory ceiling."""
        return None if self._meter.ceiling is None else self._meter.look

    def _held(self) -> tuple[list[object], set[MemoryBudget]]:
        values: list[object] = [each.arguments for each in self.activations]
        # PL/pgSQL binds its line of context to the list of its variables.
        values += [getattr(line, "__self__", None) for line in self.frames]
        return values, {each.caller.memory for each in self.activations}

    @property
    def ignores_version(self) -> bool:
        """Whether a stored key or value may be in the making; no setting may change those."""
        return any(each.ignores_version for each in self.activations)

    def run(
        self, activation: Activation, function: Callable[..., Datum], arguments: Sequence[Datum]
    ) -> Datum:
        """Call a compiled program, and clear up behind it."""
        context, frames, activations = self.context, self.frames, self.activations
        parameters, may_wait = context.parameters, context.may_wait
        frame_count, level = len(frames), len(self._subtransactions)
        if may_wait and not activation.caller.may_wait:
            context.may_wait, self._unwaiting_since = False, 0.0
        activations.append(activation)
        try:
            if self._meter.ceiling is not None:
                activation.arguments = arguments
                self._meter.look()
            if not len(activations) % _LEVELS_PER_PROBE:
                self._check_depth()
            self._calls_left -= 1
            if not self._calls_left:
                self._calls_left = _CALLS_PER_CHECKPOINT
                self.checkpoint()
            return function(*arguments)
        except SqlError as error:
            self.locate(error)
            raise
        except RecursionError:
            raise self.locate(_too_deep()) from None
        finally:
            activations.pop()
            del frames[frame_count:]
            context.parameters, context.may_wait = parameters, may_wait
            if len(self._subtransactions) > level:
                self.release_subtransaction(level)  # The error's handler rolls further back.
            for portal in activation.pinned:
                self.session.portals.discard(portal)

    def _check_depth(self) -> None:
        """Raise 54001 in good time: the interpreter's own error may come amid any change."""
        if len(self.activations) < DEPTH_MAX:
            try:
                sys._getframe(sys.getrecursionlimit() * 3 // 4)  # noqa: SLF001  no other way is quick
            except ValueError:
                return
        raise _too_deep()

    def refresh(self) -> None:
        """Have ``context`` and ``epoch`` follow the session."""
        session, context = self.session, self.context
        catalog, settings = session.catalog(), session.settings
        if catalog is not context.catalog:
            is_full = session.node.is_cache_full(len(self._epochs), _EPOCHS_MAX)
            if is_full or catalog.snapshot is not context.catalog.snapshot:
                self._epochs.clear()
            self.epoch = self._epochs.setdefault((session.user_id, settings.meaning), object())
            self._renew_context()
        elif (
            context.format is not settings.format
            or context.memory.limit_bytes != settings.query_memory_bytes
        ):
            self._renew_context()
        context.statement_timestamp = session.query_start
        context.transaction_timestamp = session.block.started_at or session.query_start

    def _renew_context(self) -> None:
        context, fresh = self.context, self.session.make_context((), None)
        context.catalog, context.memory, context.cache = fresh.catalog, fresh.memory, {}
        context.format = fresh.format
        self._meter.ceiling = self.session.ceilings.get(QUERY_MEMORY)

    def _snapshot_owner(self) -> Activation:
        """Return the outermost of the running programs that share their caller's snapshot."""
        owner = self.activations[-1]
        for activation in reversed(self.activations):
            if activation.is_volatile:
                break
            owner = activation
            if owner.store is not None or owner.caller is not self.context:
                break
        return owner

    def shared_snapshot(self) -> int:
        """Return the snapshot that the running program has from its caller, or 0 if it has none."""
        if not self.activations or self.activations[-1].is_volatile:
            return 0
        owner = self._snapshot_owner()
        store = owner.store or owner.caller.store
        return 0 if store is None or store.scope.is_partial else store.timestamp

    def caller_allowance(self) -> Allowance | None:
        """Return the allowance of the compiled plan that has called a program not volatile."""
        allowance: Allowance | None = self._snapshot_owner().caller.allowance
        return allowance

    def trigger_allowance(self) -> Allowance | None:
        """Return the allowance of the compiled write whose AFTER trigger is running, if one is.

        The trigger's compiled statements are then part of that attempt, and are taken back with it.
        That does not hold within an exception handler's block, which would need a savepoint.
        """
        if (
            self.context.may_wait
            or len(self._savepoints) < len(self._subtransactions)
            or len(self.activations) > _TENTATIVE_DEPTH_MAX
            or self.session.settings.tracked_statements == "all"
        ):
            return None
        for activation in reversed(self.activations):
            if not activation.is_volatile:
                break
            if activation.caller is not self.context:
                is_after = activation.trigger is not None and activation.trigger.timing == "AFTER"
                return activation.caller.allowance if is_after else None
        return None

    def caller_store(self) -> StatementStore:
        """Return the rows as the statement sees them that has called a program not volatile."""
        owner = self._snapshot_owner()
        if owner.store is None:
            transaction = self.session.block.transaction
            assert transaction is not None
            manager = self.session.node.transactions
            store = owner.caller.store or manager.statement_store(transaction)
            # A deferred trigger's caller has taken no snapshot of the tables that it may read.
            owner.store = store.newest() if store.scope.is_partial else store.within(UNCONFINED)
        return owner.store

    # Errors

    def call_stack(self) -> str:
        """Return the lines of all frames, the innermost first."""
        return "\n".join(filter(None, [line() for line in reversed(self.frames)]))

    def locate(self, error: SqlError) -> SqlError:
        """Add the frames to an error's context, unless it has passed one before."""
        if not error.has_call_stack:
            error.has_call_stack = True
            if lines := self.call_stack():
                error.add_context(lines)
        return error

    # Waiting

    def before_effect(self) -> None:
        """Get ready for what cannot be done twice, may wait, or may have to be undone."""
        if not self.context.may_wait:
            raise TakesLong
        while len(self._savepoints) < len(self._subtransactions):
            block = self.session.block
            block.ensure_transaction(self.session.query_start)
            self._savepoints.append(block.begin_subtransaction())

    def checkpoint(self) -> None:
        """Let others run and raise a cancellation."""
        session = self.session
        if not self.context.may_wait:
            now = session.node.clock.monotonic()
            self._unwaiting_since = self._unwaiting_since or now
            if now - self._unwaiting_since > SLICE_SECONDS:
                raise TakesLong
            return
        session.interrupts.check()
        if session.time_slice.is_over and own_fiber() is not None:
            self.drive(session.time_slice.give_way())

    def wait(self, coroutine: Coroutine[Any, Any, _Value]) -> _Value:
        """Run a coroutine to its end, as an effect of the running program."""
        try:
            self.before_effect()
        except SqlError:
            coroutine.close()
            raise
        return self.drive(coroutine)

    def drive(self, coroutine: Coroutine[Any, Any, _Value]) -> _Value:
        """Run a coroutine to its end; the client gets the notices so far while it waits."""
        try:
            while True:
                waiter = coroutine.send(None)
                if waiter.done:
                    continue
                fiber = own_fiber()
                if fiber is None:
                    waiter.set_error(FeatureNotSupported("a function cannot wait in this context"))
                    continue
                if self.session.notices and fiber.client is not None:
                    fiber.client.send_notices()
                fiber.block(waiter)
        except StopIteration as end:
            value: _Value = end.value
            return value

    # Subtransactions

    @property
    def in_subtransaction(self) -> bool:
        """Tell whether a program has one open."""
        return bool(self._subtransactions)

    def begin_subtransaction(self) -> int:
        """Begin one, and return its level."""
        self._subtransactions.append(len(self.frames))
        return len(self._subtransactions) - 1

    def release_subtransaction(self, level: int) -> None:
        """Keep what was done since; also ends deeper ones."""
        del self._subtransactions[level:]
        if len(self._savepoints) > level:
            self._end_savepoint(level, keep=True)

    def rollback_subtransaction(self, level: int, error: SqlError | None = None) -> None:
        """Undo what was done since; raises the error again if no program may handle it."""
        if error is not None:
            self.locate(error)
            if isinstance(error, NOT_CAUGHT):
                raise error
            if error is self.session.interrupts.pending:
                self.session.interrupts.clear()  # See ``TimeSlice.pause``.
        del self.frames[self._subtransactions[level] :]
        del self._subtransactions[level:]
        if len(self._savepoints) > level:
            self._end_savepoint(level, keep=False)
            self.refresh()

    def _end_savepoint(self, level: int, *, keep: bool) -> None:
        position, block = self._savepoints[level], self.session.block
        del self._savepoints[level:]
        if block.in_subtransaction:  # Else the session was closed meanwhile.
            block.end_subtransaction(position, keep=keep)


def _too_deep() -> StatementTooComplex:
    return StatementTooComplex(
        "stack depth limit exceeded", hint="Functions or triggers call each other too deeply."
    )
