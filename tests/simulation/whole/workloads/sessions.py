"""Sessions keep their state while their writes take them to other processes and back."""

import asyncio
from collections import Counter
from itertools import count

from tests.histories.clients import ANSWER_SECONDS_MAX, FAILURES, MAY_BE_COMMITTED, Client
from tests.histories.workload import Workload
from tests.simulation.whole.workloads.session_model import CACHE, PEEK, WRITE, SessionModel


class Sessions(Workload):
    name = "sessions"
    tables = ("visits", "drawn")

    def __init__(self, level, seed: int) -> None:
        super().__init__(level, seed)
        self._models: dict[object, SessionModel] = {}
        """By connection."""
        self._numbers = count(100)

    def definitions(self) -> list[str]:
        home = "WITH (distribution = 'home')"
        return [
            f"CREATE SEQUENCE numbers CACHE {CACHE}",
            f"CREATE TABLE drawn (number bigint PRIMARY KEY DEFAULT nextval('numbers')) {home}",
            f"CREATE TABLE visits (id int PRIMARY KEY, n int) {home}",
            PEEK,
        ]

    def _model(self, client: Client, connection) -> SessionModel:
        if connection not in self._models:
            self._models[connection] = SessionModel(connection, client.chance, self._numbers)
        self._models[connection].begin()
        return self._models[connection]

    async def step(self, client: Client) -> None:
        await (self._block if client.chance.random() < 0.4 else self._alone)(client)
        if client.chance.random() < 0.03:
            client.close()

    async def _alone(self, client: Client) -> None:
        model, outcome = self._model(client, await client.connection()), "ok"
        try:
            async with asyncio.timeout(ANSWER_SECONDS_MAX):
                await (model.discard() if client.chance.random() < 0.1 else model.act())
        except FAILURES as error:
            state = client.fail(error, model.log[-1])
            outcome = "unknown" if state in MAY_BE_COMMITTED else "aborted"
            model.fail(state, may_be_committed=outcome == "unknown")
        client.record.note(outcome, writes=False)

    async def _block(self, client: Client) -> None:
        chance, model = client.chance, None

        async def session_block(connection) -> None:
            nonlocal model
            model = self._model(client, connection)
            if chance.random() < 0.8:
                await model.fetch(WRITE, chance.randrange(5))
            for _ in range(chance.randint(1, 3)):
                await (model.regret() if chance.random() < 0.2 else model.act())

        attempt = await client.block(session_block)
        if model and attempt.outcome != "ok":
            model.fail(attempt.state, may_be_committed=attempt.outcome == "unknown")

    async def finish(self, client: Client) -> None:
        """Each answer was checked when it came."""

    def findings(self) -> list[str]:
        models = self._models.values()
        drawn = Counter(value for model in models for value in model.drawn)
        twice = [f"{value} was drawn twice" for value, times in drawn.items() if times > 1]
        return twice + [finding for model in models for finding in model.findings]

    def history(self) -> list[str]:
        return [line for model in self._models.values() for line in ("a session:", *model.log)]
