"""The requests other than for locks that DDL and snapshots send to other processes.

``nodedb.server.member.transactions.global_locks`` answers them.
"""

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
    """Asks the metadata leader to log an idempotent command. The answer is its log index."""

    command: bytes


class IsDeciding(_Question, frozen=True, tag=2):
    """Asks whether the process is committing this transaction, which changes the catalog."""

    transaction_id: int


class WhoWrites(_Question, frozen=True, tag=3):
    """Asks for the (session, transaction) pairs that write a table, once ``index`` is applied."""

    table_id: int
    index: int


class CountSessions(_Question, frozen=True, tag=4):
    """Asks how many sessions the process has in each database."""


class ListBuilds(_Question, frozen=True, tag=5):
    """Asks for the process's rows of ``pg_stat_progress_create_index``."""


class ListRunningIds(_Question, frozen=True, tag=6):
    """Asks for the ids of the transactions that may still commit."""


class OldestLocker(_Question, frozen=True, tag=7):
    """Asks for the oldest transaction in the way of a session's lock."""

    table_id: int
    mode: int
    process_id: int


class ListParentLocks(_Question, frozen=True, tag=8):
    """Asks which rows of a replicated table the process has locked."""

    table_id: int


CatalogQuestion = (
    ProposeCommand
    | IsDeciding
    | WhoWrites
    | CountSessions
    | ListBuilds
    | ListRunningIds
    | OldestLocker
    | ListParentLocks
)
questions: Final[msgspec.msgpack.Decoder[CatalogQuestion]] = msgspec.msgpack.Decoder(
    CatalogQuestion
)


async def ask_everybody(
    liveness: Liveness, question: CatalogQuestion, kind: type[_Answer]
) -> list[_Answer]:
    """Return the answers of all live processes, this one included."""
    answers = await liveness.ask_all(CATALOG, msgspec.msgpack.encode(question))
    return [msgspec.msgpack.decode(answer, type=kind) for answer in answers.values()]


async def propose_by_leader(liveness: Liveness, command: Command) -> None:
    """Have the metadata leader log a command, and wait until it is applied here.

    A retry may log the command twice. After DiskFull (53100) it will never be applied; after any
    other error it still may be.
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
