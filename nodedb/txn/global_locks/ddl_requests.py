"""What DDL asks of other processes, beside locks. ``nodedb.server.member.global_locks`` answers."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, TypeVar

import msgspec

from cluster.metadata.command import Command, encode_command
from cluster.transport.methods import CATALOG
from sql.errors import DiskFull, StatementCompletionUnknown

if TYPE_CHECKING:
    from nodedb.txn.liveness.process import Liveness

COPIES_MAX: Final = 10
_Answer = TypeVar("_Answer")


class _Question(msgspec.Struct, frozen=True, array_like=True):
    pass


class ProposeCommand(_Question, frozen=True, tag=1):
    """Of the leader: order a command, of which a copy does no harm. Answer: its index."""

    command: bytes


class IsDeciding(_Question, frozen=True, tag=2):
    """Answer: whether a transaction's commit with a catalog change is under way there."""

    transaction_id: int


class WhoWrites(_Question, frozen=True, tag=3):
    """Answer, once an entry is applied: (session, transaction) of all who write a table."""

    table_id: int
    index: int


class CountSessions(_Question, frozen=True, tag=4):
    """Answer: how many there are in each database."""


class ListBuilds(_Question, frozen=True, tag=5):
    """Answer: the rows of ``pg_stat_progress_create_index``."""


CatalogQuestion = ProposeCommand | IsDeciding | WhoWrites | CountSessions | ListBuilds
questions: Final[msgspec.msgpack.Decoder[CatalogQuestion]] = msgspec.msgpack.Decoder(
    CatalogQuestion
)


async def ask_everybody(
    liveness: Liveness, question: CatalogQuestion, kind: type[_Answer]
) -> list[_Answer]:
    """Return the answers of all living processes, this one included."""
    answers = await liveness.ask_all(CATALOG, msgspec.msgpack.encode(question))
    return [msgspec.msgpack.decode(answer, type=kind) for answer in answers.values()]


async def propose_by_leader(liveness: Liveness, command: Command) -> None:
    """Return when a command, or a copy of it, is applied here.

    After DiskFull (53100) it never will be, after other errors it may.
    """
    question = msgspec.msgpack.encode(ProposeCommand(encode_command(command)))
    unknown: StatementCompletionUnknown | None = None
    for _ in range(COPIES_MAX):
        try:
            answer = await liveness.ask_leader(CATALOG, question, is_once=True)
        except StatementCompletionUnknown as error:
            unknown = error
        except DiskFull as error:
            raise unknown or error from None
        else:
            await liveness.applied(msgspec.msgpack.decode(answer, type=int))
            return
    assert unknown is not None
    raise unknown
