"""The world of Raft groups without faults and clients, in which a scenario drops messages."""

from types import SimpleNamespace

from cluster.raft.message import (
    Configuration,
    PreVoteRequest,
    decode_messages,
    encode_messages,
)
from nodedb.runtime.errors import LogCorrupted
from tests.lib.raft_checks import Violation
from tests.simulation.canaries.table import comes_true
from tests.simulation.world import USUAL, World

GROUP = 1
_NOTHING_SURVIVES = SimpleNamespace(random=lambda: 0.99, choice=min, randrange=lambda *_: 0)
"""The chances of a disk that keeps only what was synced."""


class RaftScene(World):
    """Nodes 1 to 3 vote. Node 1 leads group 1, and no other campaigns there unless it is told to."""

    learners = ()
    stray_share = 0.0
    raft_config = USUAL

    def __init__(self, seed: int) -> None:
        super().__init__(seed, 3)
        self.config = self.raft_config
        self.initial = Configuration(self.initial_voters, self.learners)
        self.candidates = {1}
        self.drops = []
        """Predicates of the Raft messages that are lost."""
        self._send, self.network.send = self.network.send, self._send_unless_dropped
        self.prepare()
        for node in self.nodes.values():
            node.start()
        self.elect(1)

    def prepare(self) -> None:
        """Change the world before its nodes start."""

    def _send_unless_dropped(self, sender: int, recipient: int, kind: str, payload: bytes) -> None:
        if kind == "raft":
            messages = [each for each in decode_messages(payload) if not self._is_dropped(each)]
            if not messages:
                return
            payload = encode_messages(messages)
        self._send(sender, recipient, kind, payload)

    def _is_dropped(self, message) -> bool:
        is_campaign = isinstance(message, PreVoteRequest) and message.group_id == GROUP
        if is_campaign and message.sender not in self.candidates:
            return True
        return any(drop(message) for drop in self.drops)

    def pass_time(self, seconds: float) -> None:
        self.time.run_until(self.time.now + seconds, self._check)

    def until(self, condition) -> None:
        assert comes_true(self, condition), "the scenario is stuck"

    def core(self, node_id: int):
        return self.nodes[node_id].core(GROUP)

    def elect(self, node_id: int) -> None:
        self.candidates = {node_id}
        self.until(lambda: self.core(node_id).may_serve(self.nodes[node_id].now()))

    def transfer(self, leader: int, successor: int) -> None:
        self.until(lambda: self.core(leader).has_answered(successor))
        self.nodes[leader].replicator.transfer_leadership(GROUP, successor)

    def cut(self, some, others) -> None:
        self.network.cut |= {way for a in some for b in others for way in ((a, b), (b, a))}

    def restart(self, node_id: int) -> None:
        self.crash(self.nodes[node_id], power_loss=False, down_seconds=0.001)
        self.until(lambda: self.nodes[node_id].is_running)

    def lose_power(self, node_id: int, down_seconds: float = 0.1) -> None:
        """Stop a node, and undo all that its disk has not synced."""
        node = self.nodes[node_id]
        chance, node.disk.random = node.disk.random, _NOTHING_SURVIVES
        self.crash(node, power_loss=True, down_seconds=down_seconds)
        node.disk.random = chance

    def _restart(self, node) -> None:
        try:
            super()._restart(node)
        except LogCorrupted as error:
            raise Violation(f"the log is corrupted: {error}") from error

    def commit(self, count: int = 1, more_bytes: int = 0, group_id: int = GROUP) -> None:
        """Have so many entries acknowledged. A write that meets a change of leader is made anew."""
        wanted = len(self.acknowledged[group_id]) + count
        while len(self.acknowledged[group_id]) < wanted:
            self.until(lambda: self.newest_leader(group_id))
            answered = self.answers.total()
            self.write(group_id, more_bytes)
            self.pass_time(0.001)
            self.until(lambda answered=answered: self.answers.total() > answered)

    def _server(self, group_id: int):
        return self.newest_leader(group_id)

    def check_lease(self, node_id: int) -> None:
        """The world looks only at nodes that have just done something."""
        self._check_server(self.nodes[node_id], GROUP, self.core(node_id))

    def heal_and_compare(self) -> None:
        self.drops.clear()
        self.candidates = set(self.nodes)
        self._heal()
        self._make_progress()
        self._compare()
