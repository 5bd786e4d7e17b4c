"""Lists that transactions append to and read, several at once.

The order of a list is that in which its transactions were committed, so any two reads of it must
agree as far as the shorter one goes. What was acknowledged before a read began is in it, what was
refused never is, and of a transaction that appended to several lists a reader sees all or nothing.
What only a search for cycles finds is not found here.

A list that has got its share of appends is read once more and then forgotten, but for a checksum:
memory does not grow with them.
"""

from __future__ import annotations

import zlib
from typing import TYPE_CHECKING, ClassVar, Final, NamedTuple

from nodedb.cli.workload.failure import Failed
from nodedb.cli.workload.workload import Operation, Workload

if TYPE_CHECKING:
    from collections.abc import Sequence

    import asyncpg

    from nodedb.cli.workload.client import Client

_APPENDS_MAX: Final = 50
"""To one list, after which another takes its place."""
_STEPS_MAX: Final = 4
_PAGE: Final = 500
_READ: Final = "SELECT items FROM list WHERE run = $1 AND key = $2"
_APPEND: Final = """
INSERT INTO list (run, key, items) VALUES ($1, $2, $3)
ON CONFLICT (run, key) DO UPDATE SET items = list.items || excluded.items"""


class Append(NamedTuple):
    """An element and the list that it went to."""

    key: int
    element: int


class ClosedList(NamedTuple):
    """What is remembered of a list that nobody appends to any more."""

    length: int
    checksum: int


class ListState:
    """What clients were told of one list. Texts are elements, each with a comma behind it."""

    def __init__(self, key: int) -> None:
        self.key = key
        self.begun_count = 0
        self.users = 0
        """Transactions that may still read it or append to it."""
        self.longest = ""
        self.acknowledged: list[int] = []
        self.refused: set[int] = set()
        self.together: dict[int, tuple[Append, ...]] = {}
        """By element, what its transaction has appended anywhere."""

    def contradictions(self, items: str, acknowledged_count: int) -> list[str]:
        """Compare a read with all earlier ones and with what was acknowledged when it began."""
        found = []
        if not (items.startswith(self.longest) or self.longest.startswith(items)):
            found.append(f"list {self.key} was {self.longest!r} and then {items!r}")
        elements = elements_of(items)
        present = set(elements)
        if len(present) != len(elements):
            found.append(f"list {self.key} has an element twice: {items!r}")
        lost = [e for e in self.acknowledged[:acknowledged_count] if e not in present]
        if lost:
            found.append(f"list {self.key} lacks {lost}, which had been acknowledged: {items!r}")
        if undead := present & self.refused:
            found.append(f"list {self.key} has {sorted(undead)}, which had been refused")
        if len(items) > len(self.longest):
            self.longest = items
        return found


class ListOperation(NamedTuple):
    """A part of a transaction; ``element`` is None for a read."""

    state: ListState
    element: int | None


class ListAppend(Workload):
    """A transaction has one to four steps on different lists; ``read_percent`` of them read."""

    name: ClassVar = "append"
    definitions: ClassVar = (
        "CREATE TABLE list (run int, key int, items text NOT NULL, PRIMARY KEY (run, key))",
        "CREATE TABLE run (id serial PRIMARY KEY, seed bigint NOT NULL)",
    )

    async def fill(self, connection: asyncpg.Connection) -> None:
        """Leave the table empty: a list begins with its first element."""

    async def begin(self, connection: asyncpg.Connection) -> None:
        """Take a number for this run, whose lists are its own."""
        self._run = await connection.fetchval(
            "INSERT INTO run (seed) VALUES ($1) RETURNING id", self.options.seed
        )
        self._last_element = 0
        self._lists = [ListState(key) for key in range(self.scale["keys"])]
        self._key_count = len(self._lists)
        self._full: list[ListState] = []
        self._closed: dict[int, ClosedList] = {}

    def draw(self, client: Client) -> Operation:
        """Close a full list that nobody uses any more, or choose steps on others."""
        done = next((state for state in self._full if not state.users), None)
        if done is not None:
            self._full.remove(done)
            return Operation("close", lambda client: self._close(client, done))
        chance = client.chance
        count = chance.randint(1, min(_STEPS_MAX, len(self._lists)))
        # All clients go through the lists in one order, so that none deadlocks.
        places = sorted(chance.sample(range(len(self._lists)), count))
        reads = [chance.random() * 100 < self.options.read_percent for _ in places]
        name = "read" if all(reads) else "append"
        return Operation(name, lambda client: self._transact(client, places, reads))

    async def _transact(self, client: Client, places: Sequence[int], reads: Sequence[bool]) -> None:
        steps = [
            ListOperation(self._lists[place], None if is_read else self._next_element(place))
            for place, is_read in zip(places, reads, strict=True)
        ]
        appends = tuple(
            Append(state.key, element) for state, element in steps if element is not None
        )
        for state, element in steps:
            state.users += 1
            if element is not None:
                state.together[element] = appends
        acknowledged_counts = [len(state.acknowledged) for state, _ in steps]
        try:
            answers = await self._run_steps(client, steps)
        except Failed as failed:
            if not failed.may_be_done:
                for state, element in steps:
                    if element is not None:
                        state.refused.add(element)
            raise
        else:
            for state, element in steps:
                if element is not None:
                    state.acknowledged.append(element)
            self._judge(steps, answers, acknowledged_counts)
        finally:
            for state, _ in steps:
                state.users -= 1

    def _next_element(self, place: int) -> int:
        """Return a new element for the list at a place; its last one makes room for another."""
        state = self._lists[place]
        state.begun_count += 1
        if state.begun_count == _APPENDS_MAX:
            self._full.append(state)
            self._lists[place] = ListState(self._key_count)
            self._key_count += 1
        self._last_element += 1
        return self._last_element

    async def _run_steps(self, client: Client, steps: Sequence[ListOperation]) -> list[str | None]:
        """Return what the reads saw, None for appends. A single step needs no block."""
        if len(steps) == 1:
            state, element = steps[0]
            if element is None:
                return [_items(await client.fetch(_READ, self._run, state.key))]
            await client.execute(_APPEND, self._run, state.key, f"{element},")
            return [None]

        async def run(connection: asyncpg.Connection) -> list[str | None]:
            answers: list[str | None] = []
            for state, element in steps:
                if element is None:
                    answers.append(_items(await connection.fetch(_READ, self._run, state.key)))
                else:
                    await connection.execute(_APPEND, self._run, state.key, f"{element},")
                    answers.append(None)
            return answers

        answers = await client.block(run)
        assert answers is not None
        return answers

    def _judge(
        self,
        steps: Sequence[ListOperation],
        answers: Sequence[str | None],
        acknowledged_counts: Sequence[int],
    ) -> None:
        """Check the reads of a transaction that was acknowledged."""
        reads = []
        for step, items, count in zip(steps, answers, acknowledged_counts, strict=True):
            if items is not None:
                for sentence in step.state.contradictions(items, count):
                    self.violation(sentence)
                reads.append((step.state, set(elements_of(items))))
        if len(reads) < 2:
            return
        # With a snapshot for each statement only later reads must see what an earlier one saw.
        has_snapshots = self.options.isolation != "read committed"
        for place, (state, present) in enumerate(reads):
            later = {
                other.key: elements
                for other, elements in (reads if has_snapshots else reads[place + 1 :])
            }
            for sentence in halves(state, present, later):
                self.violation(sentence)

    async def _close(self, client: Client, state: ListState) -> None:
        """Read a list for the last time, and keep only what tells whether it changes."""
        try:
            items = _items(await client.fetch(_READ, self._run, state.key))
        except Failed:
            self._full.append(state)
            raise
        for sentence in self._last_look(state, items):
            self.violation(sentence)
        self._closed[state.key] = closed(items)

    def _last_look(self, state: ListState, items: str) -> list[str]:
        found = state.contradictions(items, len(state.acknowledged))
        if strange := set(elements_of(items)) - state.together.keys():
            found.append(f"list {state.key} has {sorted(strange)}, which nobody appended")
        return found

    async def check(self, connection: asyncpg.Connection) -> list[str]:
        """Look for elements that were appended twice, in all runs."""
        found = []
        last = (0, -1)
        while rows := await connection.fetch(
            "SELECT run, key, items FROM list WHERE (run, key) > ($1, $2)"
            f" ORDER BY run, key LIMIT {_PAGE}",
            *last,
        ):
            for run, key, items in rows:
                elements = elements_of(items)
                if len(set(elements)) != len(elements):
                    found.append(f"list {key} of run {run} has an element twice: {items!r}")
            last = (rows[-1][0], rows[-1][1])
        return found

    async def check_told(self, connection: asyncpg.Connection) -> list[str]:
        """Compare every list of this run with what its clients were told."""
        found = []
        is_open = {state.key: state for state in (*self._lists, *self._full)}
        left: dict[int, set[int]] = {}
        for first in range(0, self._key_count, _PAGE):
            rows = await connection.fetch(
                "SELECT key, items FROM list WHERE run = $1 AND key >= $2 AND key < $3",
                *(self._run, first, first + _PAGE),
            )
            lists = dict(rows)
            for key in range(first, min(first + _PAGE, self._key_count)):
                items = lists.get(key, "")
                if key in is_open:
                    found += self._last_look(is_open[key], items)
                    left[key] = set(elements_of(items))
                elif closed(items[: self._closed[key].length]) != self._closed[key]:
                    found.append(f"list {key} has changed since its last append: {items!r}")
        for key, present in left.items():
            found += halves(is_open[key], present, left)
        return found


def halves(state: ListState, present: set[int], others: dict[int, set[int]]) -> list[str]:
    """Return transactions of which a reader saw an append to one list, and not that to another."""
    return [
        f"element {element} of list {state.key} was seen, and not {other.element} of list"
        f" {other.key}, appended by the same transaction"
        for element in sorted(present)
        for other in state.together.get(element, ())
        if other.key in others and other.element not in others[other.key]
    ]


def elements_of(items: str) -> list[int]:
    """Take a list's text apart."""
    return [int(element) for element in items.split(",")[:-1]]


def closed(items: str) -> ClosedList:
    """Return what is remembered of a list."""
    return ClosedList(len(items), zlib.crc32(items.encode()))


def _items(rows: Sequence[Sequence[str]]) -> str:
    """Return the text of a list, which has no row before its first element."""
    return rows[0][0] if rows else ""
