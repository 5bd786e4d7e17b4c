"""The end of what a member does for its data groups while nobody waits for it."""

import logging
from typing import Final

from nodedb.kv import request as r
from sql.errors import SqlError

_LOGGER: Final = logging.getLogger("nodedb.groups")


def heard(error: BaseException | None) -> None:
    """Note what went wrong in the background: whoever needs it done asks again."""
    if error is not None and not isinstance(error, (SqlError, r.Unanswered)):
        _LOGGER.error("a task of the data groups failed", exc_info=error)
