"""Error handling for the background tasks that a member runs for its data groups."""

import logging
from typing import Final

from nodedb.kv import request as r
from sql.errors import SqlError

_LOGGER: Final = logging.getLogger("nodedb.groups")


def heard(error: BaseException | None) -> None:
    """Log an unexpected error of a background task.

    SQL errors and unanswered requests are expected: code that needs the work done requests it
    again.
    """
    if error is not None and not isinstance(error, (SqlError, r.Unanswered)):
        _LOGGER.error("a task of the data groups failed", exc_info=error)
