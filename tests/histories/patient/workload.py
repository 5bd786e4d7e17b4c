"""Clients that think between their statements and never retry, as unchanged applications do."""

import asyncio
import time
from itertools import count

import asyncpg

from tests.histories.clients import ANSWER_SECONDS_MAX, FAILURES, Client
from tests.histories.patient import checker, schema
from tests.histories.patient.blocks import BLOCK_KINDS
from tests.histories.patient.dialogue import Dialogue
from tests.histories.patient.history import Block, Hearing, History, Wait
from tests.histories.workload import Workload

LISTENERS = 3
"""The first clients have a second connection that listens, so they are at different nodes."""
_DECK = tuple(name for name, kind in BLOCK_KINDS.items() for _ in range(kind.weight))


class Patient(Workload):
    name = "patient"
    levels = ("read committed",)
    tables = schema.TABLES
    clients_per_node_min = 3

    def __init__(self, level, seed: int) -> None:
        super().__init__(level, seed)
        self.told = History()
        self.is_strict = False
        """An error or a closed listener at a node that was not struck is then a finding."""
        self._tokens = count(1)
        self._listeners: dict[int, tuple[Client, asyncpg.Connection, Hearing]] = {}

    def definitions(self) -> tuple[str, ...]:
        return schema.DEFINITIONS

    async def step(self, client: Client) -> None:
        is_forwarding = client.number % 7 not in (2, 3)  # Seven is no cluster's size.
        if not is_forwarding:
            client.settings["nodedb.forwarding"] = "off"
        if client.number < LISTENERS:
            await self._keep_listening(client)
        name = client.chance.choice(_DECK)
        block = Block(next(self._tokens), name, client.number, is_forwarding=is_forwarding)
        opened = None

        async def patient_block(connection: asyncpg.Connection) -> None:
            nonlocal opened
            opened, talk = time.perf_counter(), Dialogue(connection, block, client.chance)
            await BLOCK_KINDS[name].body(talk)
            await talk.think()
            block.commit_sent = time.perf_counter()

        attempt = await client.block(patient_block, level=BLOCK_KINDS[name].level)
        block.node, block.began, block.ended = client.node.store.name, attempt.began, attempt.ended
        block.outcome, block.state, block.detail = attempt.outcome, attempt.state, attempt.detail
        block.waits.append(Wait(block.began, opened or block.ended))
        if block.commit_sent <= block.ended:
            block.waits.append(Wait(block.commit_sent, block.ended))
        self.told.blocks.append(block)

    async def _keep_listening(self, client: Client) -> None:
        if client.number in self._listeners and not self._listeners[client.number][1].is_closed():
            return
        listener = client.companion()
        connection = await listener.connection()
        hearing = Hearing(listener.node.store.name, 0.0)

        def note_end(_) -> None:
            hearing.ended = time.perf_counter()

        connection.add_termination_listener(note_end)
        try:
            async with asyncio.timeout(ANSWER_SECONDS_MAX):
                await connection.add_listener(
                    schema.CHANNEL, lambda *told: hearing.heard.append(told[-1])
                )
        except FAILURES as error:
            listener.fail(error, "LISTEN")
            listener.close()
            return
        hearing.since = time.perf_counter()
        self.told.hearings.append(hearing)
        self._listeners[client.number] = listener, connection, hearing

    async def finish(self, client: Client) -> None:
        for listener, connection, hearing in self._listeners.values():
            try:
                if not connection.is_closed():
                    async with asyncio.timeout(ANSWER_SECONDS_MAX):
                        await connection.execute("UNLISTEN *")  # All that is due comes before it.
                    hearing.has_stayed = True
            except FAILURES as error:
                listener.fail(error, "UNLISTEN")
            listener.close()
        queries = {name: f"SELECT {each} FROM {name}" for name, each in schema.WRITTEN.items()}
        for name, text in (queries | schema.CHANGED).items():
            self.told.final[name] = list(map(dict, await client.until_done(text)))

    def findings(self) -> list[str]:
        noticed = checker.noticed_failures(self.told) if self.is_strict else ()
        return [*checker.findings(self.told), *noticed]

    def history(self) -> list[object]:
        return [*self.told.outages, *map(repr, self.told.blocks), *self.told.hearings]
