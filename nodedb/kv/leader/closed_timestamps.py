"""The commits in flight that keep a data group's leader from closing a timestamp.

Each yields a bound: a timestamp that the commit is above, or will be (PROTOCOL rule 44).
``cluster.follower_read.tracker`` closes nothing above the lowest bound.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final

from nodedb.kv.log_commands import (
    FinishPrepared,
    LongWrites,
    OneGroupCommit,
    Outcome,
    RowWrites,
)

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator

    from nodedb.kv.group import DataGroup

_NUMBERED: Final = (RowWrites, LongWrites, FinishPrepared, OneGroupCommit, Outcome)


def commit_bounds(group: DataGroup, in_flight: Iterable[Any]) -> Iterator[int]:
    """Yield the bounds of what is prepared or staged, and of proposals in flight.

    The bound is 0 while rows wait for a catalog change that may be decided already. No timestamp is
    then closed between the two halves of that transaction, so no reader sees only one.
    """
    if group.prepared:
        yield 0
    if group.staged.timestamp:
        yield group.staged.timestamp - 1
    for intent in group.records.intents.values():
        yield intent.bound
    for command in in_flight:
        if isinstance(command, _NUMBERED) and command.commit_timestamp:
            yield command.commit_timestamp - 1


def is_settled(group: DataGroup, in_flight: Iterable[Any], timestamp: int) -> bool:
    """Tell whether all that may be committed at or below a timestamp is applied at the leader.

    The oracle has handed the timestamp out, or a higher one, so nothing new comes below it.
    """
    if 0 < group.amid_timestamp <= timestamp:
        return False
    return all(bound >= timestamp for bound in commit_bounds(group, in_flight))
