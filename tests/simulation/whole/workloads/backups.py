"""``nodedb backup`` runs beside writers, and one run that has reported success is restored at the end.

The restored rows must be those of one moment, after all that was acknowledged before the run began.
So must the lists of the workloads beside it, whose tables are rewritten and replaced meanwhile.
Nothing prunes the repository, because pruning depends on the times of files, which are real.
"""

import asyncio
import math
import re
from dataclasses import dataclass
from functools import partial

from nodedb.cli.main import main
from nodedb.cli.sql_client import SqlFailed
from tests.histories.clients import ALWAYS_ALLOWED, Client
from tests.simulation.whole.cluster import Cluster, command
from tests.simulation.whole.workloads.ledger import ALL_ROWS, Ledger, rows_of
from tests.simulation.whole.world import ROOT, Machine, until

REPOSITORY = str(ROOT / "repository")
FULL, INCREMENTAL, ARCHIVE = ("--full",), (), ("archive", "--once")
BACKUP_SHARE = 0.08
SETTLE_SECONDS = 60.0
COMMAND_SECONDS = 300.0
_STATES = "|".join(("55006", *sorted(ALWAYS_ALLOWED)))
_BY_FAULTS = re.compile(f"could not connect|the connection to .* was lost|SQLSTATE ({_STATES})")
"""The archive's slot is in use for a while if its node is lost in making it."""


@dataclass
class Run:
    words: tuple[str, ...]
    began: float
    status: int
    output: str

    def met_fault(self) -> bool:
        """Tell whether its last error is one that any client may see."""
        return _BY_FAULTS.search(self.output.rpartition("nodedb: ")[2]) is not None

    def choice(self) -> tuple[str, str]:
        """Return the option that restores what the run has stored."""
        if self.words == ARCHIVE:
            return "--at", "latest"
        return "--backup", re.search(r"backup (\S+): \d+ databases", self.output)[1]


class Backups(Ledger):
    name = "backups"

    def __init__(self, level, seed: int) -> None:
        super().__init__(level, seed)
        self._runs: list[Run] = []
        self._is_running = False
        self._findings: list[str] = []
        self.beside = {}
        """The run's ``CopiedLists``, by their schemas."""

    async def step(self, client: Client) -> None:
        await self.write(client)
        if client.chance.random() < BACKUP_SHARE and not self._is_running:
            self._is_running = True
            words = client.chance.choice((FULL, INCREMENTAL, INCREMENTAL, ARCHIVE, ARCHIVE))
            self._runs.append(await _backup(client, *words))
            self._is_running = False

    async def finish(self, client: Client) -> None:
        self._findings += self.wrong_state(await self.last_rows(client), math.inf)
        done = [run for run in self._runs if run.status == 0] or [await _surely(client, *FULL)]
        if any(run.words == ARCHIVE for run in self._runs):
            await _surely(client, "archive", "--stop")
        await _surely(client, "verify")
        chosen = client.chance.choice(done)
        if chosen.words == ARCHIVE:
            chosen = [run for run in done if run.words == ARCHIVE][-1]
        await self._restore(client, chosen)

    async def _restore(self, client: Client, run: Run) -> None:
        world = client.cluster.world
        (node,) = (await Cluster(world, 1, name="restored").start()).nodes
        status, output = await command(
            world, "restore", REPOSITORY, "--url", node.url, *run.choice()
        )
        assert status == 0, f"{run} is not restored: {output}"
        rows = rows_of(await node.query(ALL_ROWS, server_settings={"search_path": client.schema}))
        for schema, lists in self.beside.items():
            query = partial(node.query, server_settings={"search_path": schema})
            await lists.read_restored(query, run.began)
        faulty = [row for row in await node.query("CHECK CLUSTER") if row["status"] == "faulty"]
        self._findings += [
            f"{run}: {each}" for each in (*self.wrong_state(rows, run.began), *faulty)
        ]
        node.kill()

    def findings(self) -> list[str]:
        return self._findings + [
            f"no fault explains {run}" for run in self._runs if run.status and not run.met_fault()
        ]

    def history(self) -> list[object]:
        return [*self.writes, *self._runs]


def _main_with_states(*arguments: str) -> int:
    """Run the command, and have it print the SQLSTATE of each error too."""
    begin = SqlFailed.__init__
    SqlFailed.__init__ = lambda self, fields: begin(
        self, fields | {"M": f"SQLSTATE {fields['C']} {fields['M']}"}
    )
    return main(arguments)


async def _backup(client: Client, *words: str) -> Run:
    world, node = client.cluster.world, client.chance.choice(client.cluster.nodes)
    began, places = world.now, ("--repository", REPOSITORY, "--url", node.url)
    machine = Machine(world, f"backup{len(world.machines)}")
    machine.execute(partial(_main_with_states, "backup", *words, *places))
    run = Run(words, began, await machine.ended(COMMAND_SECONDS), machine.log())
    world.note(f"at {node.name}: {run}")
    return run


async def _surely(client: Client, *words: str) -> Run:
    async def attempt() -> Run | None:
        run = await _backup(client, *words)
        if run.status == 0:
            return run
        assert run.met_fault(), f"no fault explains {run}"
        await asyncio.sleep(SETTLE_SECONDS / 10)
        return None

    return await until(attempt, SETTLE_SECONDS, f"backup {' '.join(words)} after all faults")
