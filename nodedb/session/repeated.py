"""What a session keeps of short statements that its client sends again and again.

Many drivers parse the same text as the unnamed statement before each execution. The session then
takes the statement that it made last time, with its plan, its decoders and its fast path. That is
right only while a new Parse would find the same plan, so anything else starts from the text.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from nodedb.session.execution import preparing
from nodedb.session.fast_path.choice import FastStatement, fast_path_of

if TYPE_CHECKING:
    from collections.abc import Sequence

    from nodedb.session.context.context import SessionContext
    from nodedb.session.context.prepared import PreparedStatement

STATEMENTS_MAX: Final = 256
CHARACTERS_MAX: Final = 4096


class RepeatedStatements:
    """Those of one session."""

    __slots__ = ("_fast_paths", "_session", "_unnamed")

    def __init__(self, session: SessionContext) -> None:
        self._session = session
        self._unnamed: dict[tuple[str, tuple[int, ...]], PreparedStatement] = {}
        self._fast_paths: dict[PreparedStatement, FastStatement] = {}

    def forget(self) -> None:
        """Let go of all statements, and so of their plans and catalogs."""
        self._unnamed.clear()
        self._fast_paths.clear()

    def unnamed(self, text: str, parameter_oids: Sequence[int]) -> PreparedStatement | None:
        """Return a planned statement that is what a Parse message would make now."""
        session = self._session
        prepared = self._unnamed.get((text, tuple(parameter_oids)))
        if prepared is None or session.block.state == "failed":
            return None
        if session.settings.is_watched and not session.settings.is_only_timed:
            return None
        plan = prepared.plan
        if plan is None or prepared.columns is not plan.columns or not self._is_current(prepared):
            self.forget()  # The others are as old.
            return None
        return prepared if prepared.plan_key == preparing.plan_key(session) else None

    def keep_unnamed(self, prepared: PreparedStatement, parameter_oids: Sequence[int]) -> None:
        """Remember what a Parse message has made."""
        if prepared.plan_key is None or len(prepared.text) > CHARACTERS_MAX:
            return
        if self._session.node.is_cache_full(len(self._unnamed), STATEMENTS_MAX):
            self.forget()
        self._unnamed[prepared.text, tuple(parameter_oids)] = prepared

    def fast_path(self, prepared: PreparedStatement) -> FastStatement | None:
        """Return a statement's fast path, None if it has none or has to be planned again."""
        if self._session.settings.is_watched and not self._session.settings.is_only_timed:
            return None
        if not (prepared.plan is None or self._is_current(prepared)):
            return None
        found = self._fast_paths.get(prepared)
        if found is None or found.is_outdated():
            found = fast_path_of(self._session, prepared)
            if found is not None and len(prepared.text) <= CHARACTERS_MAX:
                if self._session.node.is_cache_full(len(self._fast_paths), STATEMENTS_MAX):
                    self._fast_paths.clear()
                self._fast_paths[prepared] = found
        return found

    def _is_current(self, prepared: PreparedStatement) -> bool:
        session = self._session
        return (
            prepared.plan_snapshot is session.node.metadata.catalog
            and prepared.plan_epoch == session.settings.search_path_version
            and not (prepared.has_older_types and not prepared.name)
        )
