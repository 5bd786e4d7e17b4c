"""A session as its programs see it: statements, cursors, notices, the ends of transactions.

Source: PostgreSQL docs, "Server Programming Interface", "Transaction Management".
"""

from __future__ import annotations

import logging
from typing import TYPE_CHECKING, Final

from nodedb.runtime.fibers import own_fiber
from nodedb.session.context.api import Notice
from nodedb.session.context.prepared import PreparedStatement
from nodedb.session.execution import cursors
from nodedb.session.plans.plan_cache import ProgramNames
from nodedb.session.programs.call_stack import CallStack
from nodedb.session.programs.nested import NestedCursor, NestedStatement
from nodedb.session.statements.transaction_control import committing
from sql.ast.utility import EmptyStatement
from sql.binder.scopes.names import ArgumentNames
from sql.errors import InvalidTransactionTermination, ObjectNotInPrerequisiteState, SqlError
from sql.functions.long_calls import self_contained
from sql.parser import parse_statements
from sql.programs.result_set import SpooledSet
from sql.versions import Change

if TYPE_CHECKING:
    from collections.abc import Sequence

    from nodedb.session.context.context import SessionContext
    from nodedb.session.programs.nested_utility import RunStatement
    from sql.ast.utility import Statement
    from sql.binder.scopes.names import VariableResolver
    from sql.functions.programs import RowFields
    from sql.parser.rules import Rules
    from sql.programs.host import ProgramStatement
    from sql.types.base import SqlType

NOTICE_BYTES_MAX: Final = 64 * 1024
"""So much of notices waits for the statement's end; then the program waits for its client."""
_NOTICE_BYTES: Final = 256
"""What one takes beside its texts."""
_LOGGER: Final = logging.getLogger("nodedb.programs")


class SessionHost(CallStack):
    """Implements ``sql.programs.host.ProgramHost``."""

    def __init__(self, session: SessionContext, run: RunStatement) -> None:
        super().__init__(session)
        self._run = run
        self._notice_bytes = 0

    # Statements

    @property
    def rules(self) -> Rules:
        """How the session reads SQL."""
        return self.session.settings.rules

    @property
    def settings_version(self) -> int:
        """Grows whenever a variable may have changed."""
        return self.session.settings.version

    def parse(self, text: str) -> Sequence[Statement]:
        """Parse dynamic SQL."""
        plans, rules = self.session.node.plans, self.session.settings.rules
        known = plans.parsed_single(text, rules)
        try:
            parsed = () if known else self_contained(parse_statements, text, rules)
        except SqlError as error:
            error.within(text)
            raise
        found = [known] if known else [each.statement for each in parsed]
        if known is None and len(found) == 1:
            plans.remember_single(text, found[0], rules)
        return [statement for statement in found if not isinstance(statement, EmptyStatement)]

    def prepare(
        self,
        text: str,
        statement: Statement,
        parameter_types: Sequence[SqlType] = (),
        variables: VariableResolver | None = None,
        *,
        label: str = "SQL statement",
        is_dynamic: bool = False,
        replaces: ProgramStatement | None = None,
    ) -> NestedStatement:
        """Bind a statement. It may find its plan in the node's cache."""
        session, types = self.session, tuple(parameter_types)
        is_whole = session.node.plans.parsed_single(text, session.settings.rules) is statement
        prepared = PreparedStatement("", text if is_whole else "", statement, types)
        prepared.parameter_types, prepared.fixed_parameters = types, True
        prepared.reads_times_once = variables is not None and not is_dynamic
        tables = self._transition_tables()
        if variables is None and self._must_ignore_version():
            # With variables, the binder knows it for a program's statement.
            variables = ArgumentNames("", ("",) * len(types), types)
        if variables is not None or tables:
            prepared.names = ProgramNames(variables, tables, text)
        return NestedStatement(
            self,
            self._run,
            prepared,
            text=text,
            label=label,
            is_dynamic=is_dynamic,
            replaces=replaces,
        )

    def _must_ignore_version(self) -> bool:
        """Tell whether a key may be in the making that a client's plan would compute otherwise."""
        differs = Change.POWER_SCALE in self.session.settings.format.postgres.changes
        return differs and self.ignores_version

    def _transition_tables(self) -> dict[str, RowFields]:
        trigger = self.activations[-1].trigger if self.activations else None
        if trigger is None:
            return {}
        return {name: trigger.fields for name in (trigger.old_table, trigger.new_table) if name}

    def cursor(self, name: str) -> NestedCursor | None:
        """Find an open cursor."""
        portal = self.session.portals.get(name) if name else None
        return None if portal is None else NestedCursor(self, self._run, portal)

    def new_result_set(self) -> SpooledSet:
        """Return an empty set for a function to fill and return."""
        return SpooledSet(self.activations[-1].caller)

    # Transactions

    def commit(self, *, chain: bool = False) -> None:
        """Commit and begin a transaction."""
        self._end_transaction(commits=True, chain=chain)

    def rollback(self, *, chain: bool = False) -> None:
        """Roll back and begin a transaction."""
        self._end_transaction(commits=False, chain=chain)

    def _end_transaction(self, *, commits: bool, chain: bool) -> None:
        if not self.activations[-1].may_commit:
            raise InvalidTransactionTermination("invalid transaction termination")
        if self.in_subtransaction:
            verb = "commit" if commits else "roll back"
            raise InvalidTransactionTermination(f"cannot {verb} while a subtransaction is active")
        session = self.session
        self.checkpoint()
        self._hold_pinned()
        characteristics = session.settings.characteristics()
        try:
            if commits:
                self.drive(committing.commit(session, is_amid_statement=True))
            else:
                session.rollback()
        except SqlError:
            session.rollback()
            raise
        finally:
            session.block.ensure_transaction(session.now())
            if chain:
                session.settings.set_characteristics(characteristics)
                session.block.follow_isolation()
            self.refresh()

    def _hold_pinned(self) -> None:
        """Read the cursors of running loops to their ends: they outlast the transaction."""
        pinned = [p for p in self.session.portals.values() if p.is_pinned and not p.was_committed]
        if not all(cursors.is_opened_by_bind(portal.prepared) for portal in pinned):
            raise ObjectNotInPrerequisiteState(
                "cannot perform transaction commands inside a cursor loop that is not read-only"
            )
        self.drive(cursors.hold(self.session, pinned))
        for portal in pinned:
            portal.is_held = portal.was_committed = True

    # Notices

    def notice(self, severity: str, report: SqlError) -> None:
        """Send a notice with its context; LOG goes to the node's log too."""
        session = self.session
        if severity == "LOG":
            self.before_effect()
            extra = {"session": session.process_id}
            _LOGGER.info("session %d: %r", session.process_id, report.message, extra=extra)
        if not session.shows(severity):
            return
        self.before_effect()
        self.locate(report)
        if not session.notices:
            self._notice_bytes = 0
        texts = report.message, report.detail, report.hint
        session.notices.append(Notice(severity, report.sqlstate, *texts, report))
        self._notice_bytes += _NOTICE_BYTES + sum(map(len, texts)) + len(report.where)
        if self._notice_bytes > NOTICE_BYTES_MAX:
            fiber = own_fiber()
            if fiber is None or fiber.client is None:
                session.notices.clear()  # Nobody reads along.
            else:
                fiber.client.send_notices()
                self.drive(fiber.client.give_way())
