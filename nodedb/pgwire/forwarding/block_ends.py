"""Finds the COMMIT or ROLLBACK with which a batch ends its forwarded block (PROTOCOL rule 207).

The upstream gets a batch only up to that statement, so the block's commit is the last thing that
it does, and its slot can hold the whole answer. The rest goes on like a new batch, without a
ReadyForQuery in between. Extended messages are cut, and a simple query gets a range of statements.
"""

from __future__ import annotations

import re
from typing import TYPE_CHECKING, Final

from nodedb.pgwire.messages import message as m
from nodedb.session.plans.execution_site import changes_transaction
from sql.errors import SqlError

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from nodedb.session.context.context import SessionContext
    from sql.ast.utility import Statement

_ENDING: Final = r"(?:commit|end|rollback|abort)\b"
_FIRST_WORD: Final = re.compile(rf"\s*(?:{_ENDING}|/\*|--)", re.IGNORECASE)
_LONE_ROLLBACK: Final = re.compile(r"\s*(?:rollback|abort)[\w\s\"]*+;?\s*+$", re.IGNORECASE)
_ANY_STATEMENT: Final = re.compile(rf"(?:^|[;\r\n]|\*/)[ \t\f\v]*{_ENDING}", re.IGNORECASE)
_BIND: Final = ord("B")
_EXECUTE: Final = ord("E")
_BODY_OFFSET: Final = 5


def may_end_block(text: str) -> bool:
    """Tell by its words whether a text is worth parsing to find the end of a block."""
    return bool((";" in text[:-2] or _FIRST_WORD.match(text)) and _ANY_STATEMENT.search(text))


def parses_alike(text: str) -> bool:
    """Tell whether a text has the same statements in every client encoding and string syntax."""
    return text.isascii() and "\\" not in text


def needs_parsing(text: str) -> bool:
    """Tell the same, but not of a lone ROLLBACK, which needs neither a slot nor a cut."""
    return may_end_block(text) and not _LONE_ROLLBACK.match(text)


def may_have_end(session: SessionContext, messages: Sequence[m.FrontendMessage]) -> bool:
    """Tell whether the statements of a batch are worth finding out."""
    for message in messages:
        if type(message) is m.Query or type(message) is m.Parse:
            if may_end_block(message.text):
                return True
        elif type(message) is m.Bind:
            prepared = session.prepared.get(message.statement)
            if prepared is not None and changes_transaction(prepared.statement)[1]:
                return True
    return False


def count_to_end(statements: Sequence[Statement | None] | None) -> int:
    """Return how many statements there are up to the first that ends a block; 0 if none does."""
    ends = (
        number for number, each in enumerate(statements or (), 1) if changes_transaction(each)[1]
    )
    return next(ends, 0)


class BlockEndWatch:
    """Follows the messages of an extended batch while they arrive."""

    __slots__ = ("_is_blind", "_portals", "_session", "found")

    def __init__(self, session: SessionContext) -> None:
        self.found: Statement | None = None
        self._session = session
        self._is_blind = False
        """A portal of an earlier batch has run, which may have ended the block."""
        self._portals: dict[bytes, Statement | None] = {}

    def is_end(self, raw: bytes, parsed: Mapping[str, tuple[str, tuple[int, ...]]]) -> bool:
        """Take a message. ``parsed`` has the texts of the batch's Parse messages so far."""
        if raw[0] not in (_BIND, _EXECUTE) or self._is_blind:
            return False
        portal_end = raw.find(0, _BODY_OFFSET)
        portal = raw[_BODY_OFFSET:portal_end]
        if raw[0] == _BIND:
            name = raw[portal_end + 1 : raw.find(0, portal_end + 1)].decode(errors="replace")
            self._portals[portal] = self._statement(name, parsed)
        elif portal not in self._portals:
            self._is_blind = True
        elif changes_transaction(statement := self._portals[portal])[1]:
            self.found = statement
        return self.found is not None

    def _statement(
        self, name: str, parsed: Mapping[str, tuple[str, tuple[int, ...]]]
    ) -> Statement | None:
        session = self._session
        if name not in parsed:
            prepared = session.prepared.get(name)
            return None if prepared is None else prepared.statement
        text = parsed[name][0]
        try:
            is_worth_it = may_end_block(text)
            return (
                session.node.plans.parse_one(text, session.settings.rules) if is_worth_it else None
            )
        except SqlError:
            return None
