"""Asks the processes whether they have updated primary keys (``nodedb.txn.groups.key_changes``)."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

import msgspec

from cluster.transport.api import RemoteError
from cluster.transport.methods import CHANGED_KEYS, CHANGED_KEYS_HERE
from nodedb.runtime.errors import LeaderChanged
from nodedb.txn.liveness.calls import started

if TYPE_CHECKING:
    from cluster.metadata.state import ClusterState
    from nodedb.kv.metadata.state import MetadataState
    from nodedb.txn.groups.key_changes import KeyChanges
    from nodedb.txn.liveness.process import Liveness

_questions: Final = msgspec.msgpack.Decoder(tuple[bytes, int])
_PERHAPS, _NO = b"perhaps", b""


class KeyChangeCalls:
    """Asks and answers that question.

    It goes through the metadata leader, which has the newest knowledge of ended epochs.
    """

    def __init__(self, liveness: Liveness, metadata: MetadataState, changes: KeyChanges) -> None:
        self._liveness = liveness
        self._metadata = metadata
        self._changes = changes
        self._keys_lost_at = 0

    def attach(self) -> None:
        """Start; called when distributed coordination begins."""
        self._liveness.on_leader_call(CHANGED_KEYS, self._ask_round)
        self._liveness.on_call(CHANGED_KEYS_HERE, self._answer)
        self._metadata.on_cluster_change.append(self._follow_epochs)
        self._follow_epochs(self._metadata.cluster)

    def _follow_epochs(self, cluster: ClusterState) -> None:
        if cluster.keys_lost_at != self._keys_lost_at:
            self._keys_lost_at = cluster.keys_lost_at
            self._changes.note_unknown()

    async def ask(self, table: bytes, since: int) -> bool:
        """Tell whether a row of a table may have got another key since a timestamp."""
        question = msgspec.msgpack.encode((table, since))
        return await self._liveness.ask_leader(CHANGED_KEYS, question) == _PERHAPS

    async def _ask_round(self, node_id: int, epoch: int, question: bytes) -> bytes:
        asked = [
            started(self._liveness.ask(each.node_id, CHANGED_KEYS_HERE, question, as_leader=True))
            for each in self._metadata.cluster.live_epochs.values()
            if not each.keeps_keys
        ]
        try:
            answers = [await each for each in asked]
        except LeaderChanged as error:
            raise RemoteError("", error.message) from error
        # Check this process again last, to account for epochs that have ended meanwhile.
        return _PERHAPS if any(answers) else await self._answer(node_id, epoch, question)

    async def _answer(self, _node_id: int, _epoch: int, question: bytes) -> bytes:
        return _PERHAPS if self._changes.may_have_changed(*_questions.decode(question)) else _NO
