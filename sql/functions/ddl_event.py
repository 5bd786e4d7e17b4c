"""What the function of an event trigger may ask about the command that has fired it."""

from typing import NamedTuple

from sql.types.base import Row


class DdlEvent(NamedTuple):
    """``name`` is the event's; rows are those of the ``pg_event_trigger_`` functions."""

    name: str
    commands: tuple[Row, ...] = ()
    dropped: tuple[Row, ...] = ()
    table_id: int = 0
    rewrite_reason: int = 0
