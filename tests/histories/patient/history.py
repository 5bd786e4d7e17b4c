"""All that patient clients were told, and what struck meanwhile. Times are of ``perf_counter``."""

from dataclasses import dataclass, field
from typing import Any, NamedTuple

from tests.serializability.history import NEVER, Outcome

Row = dict[str, Any]


class Wait(NamedTuple):
    """For a statement's answer. ``may_queue``: it asks for a lock that a thinking client may hold."""

    asked: float
    answered: float
    may_queue: bool = False


@dataclass
class Reading:
    """The version and the balance of each account, at a snapshot between two times."""

    asked: float
    answered: float
    accounts: dict[int, tuple[int, int]]


@dataclass
class Block:
    token: int
    kind: str
    client: int = 0
    node: str = ""
    is_forwarding: bool = True
    began: float = 0.0
    commit_sent: float = NEVER
    ended: float = NEVER
    outcome: Outcome = "aborted"
    state: str = ""
    detail: str = ""
    rows: list[tuple[str, Row]] = field(default_factory=list)
    """What it has inserted, by table."""
    undone: list[tuple[str, Row]] = field(default_factory=list)
    """What it has inserted and rolled back to a savepoint."""
    readings: list[Reading] = field(default_factory=list)
    echoes: list[tuple[str, Any, Any]] = field(default_factory=list)
    """A subject, what the block knew of it, and an answer that has to be the same."""
    waits: list[Wait] = field(default_factory=list, repr=False)

    def rows_of(self, table: str) -> list[Row]:
        return [row for name, row in self.rows if name == table]

    def __str__(self) -> str:
        return f"block {self.token} ({self.kind} at {self.node}, {self.state or self.outcome})"


@dataclass
class Hearing:
    """One connection's time as a listener. ``has_stayed``: until its UNLISTEN, after all blocks."""

    node: str
    since: float
    ended: float = NEVER
    has_stayed: bool = False
    heard: list[str] = field(default_factory=list)


@dataclass
class Outage:
    """A fault. ``nodes`` has two names if a second one was struck during the recovery."""

    kind: str
    nodes: list[str]
    began: float
    ended: float = NEVER
    """When all nodes were ready again."""


@dataclass
class History:
    blocks: list[Block] = field(default_factory=list)
    hearings: list[Hearing] = field(default_factory=list)
    outages: list[Outage] = field(default_factory=list)
    final: dict[str, list[Row]] = field(default_factory=dict)
    """The database in the end, by the names in ``WRITTEN`` and ``CHANGED``."""

    def was_struck(self, node: str, began: float, ended: float) -> bool:
        return any(
            node in each.nodes and each.began <= ended and began <= each.ended
            for each in self.outages
        )

    def interruption(self, block: Block) -> Outage | None:
        """Return the fault that began while a block was open at a node that lived."""
        if self.was_struck(block.node, block.began, block.ended):
            return None
        return next((each for each in self.outages if block.began < each.began < block.ended), None)
