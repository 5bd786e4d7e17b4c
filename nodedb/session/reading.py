"""Parses a statement's text under the session's compatibility settings (``sql.parser.rules``).

Source: PostgreSQL docs, "Version and Platform Compatibility".
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from sql.parser.lexer import escape_warnings, tokenize
from sql.parser.rules import STANDARD

if TYPE_CHECKING:
    from nodedb.session.context.context import SessionContext
    from sql.ast.utility import Statement
    from sql.parser.rules import Rules

_NONSTANDARD: Final = "22P06"


def parse_one(session: SessionContext, text: str) -> Statement | None:
    """Parse the text of a Parse message, with the warnings that the client has asked for."""
    return session.node.plans.parse_one(text, rules_for(session, text))


def rules_for(session: SessionContext, text: str) -> Rules:
    """Return the rules by which a text is to be read: the usual ones where it makes no difference.

    Warns of escapes in plain strings, once for a text, which may be looked at more than once.
    """
    rules = session.settings.rules
    if rules is STANDARD or rules.leave(text):
        return STANDARD
    if (
        not rules.conforming
        and session.settings.get("escape_string_warning") == "on"
        and all(notice.sqlstate != _NONSTANDARD for notice in session.notices)
    ):
        for message, hint in escape_warnings(tokenize(text, rules)):
            session.notice("WARNING", _NONSTANDARD, message, hint=hint)
    return rules
