"""Runs scenarios, each in a world of its own.

Run as a program, this file installs the simulated system, imports the product, and then forks a
conductor for each request. Its caller keeps the real clocks and sockets.
"""

import atexit
import contextlib
import gc
import importlib
import os
import pickle
import shutil
import subprocess
import sys
import tempfile
import traceback
from functools import cache
from pathlib import Path

from tests.simulation.whole.system import library, page_cache
from tests.simulation.whole.world import ROOT, World, redirect_output

REPOSITORY = Path(__file__).parents[3]
IMPORTED_ONCE = (
    "nodedb.server.node.node",
    "nodedb.server.node.collectors",
    "nodedb.server.console.console",
    "nodedb.server.http.port",
    "nodedb.server.member.monitoring.activity",
    "nodedb.server.member.data_groups",
    "nodedb.server.member.transactions.home_forwarding",
    "nodedb.server.member.membership.joining",
    "nodedb.server.member.member",
    "nodedb.server.member.session_wiring",
    "tests.simulation.whole.trial",
)
FAILURES_IN_LOGS = ("background task failed", "Traceback (most recent call last)")


class SimulationFailed(AssertionError):
    """A scenario has raised, or a process has logged a traceback."""


class Launcher:
    def __init__(self) -> None:
        self._process = subprocess.Popen(
            [sys.executable, "-m", "tests.simulation.whole.launcher"],
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            cwd=REPOSITORY,
            env={"PYTHONHASHSEED": "0", "TZ": "UTC", "LANG": "C.UTF-8"},
        )

    def run(self, scenario, *arguments, seed: int = 1, keep: Path | None = None):
        """Return the result of ``await scenario(world, *arguments)``, which is pickled.

        Logs and stores stay after a failure, or in ``keep``.
        """
        directory = keep or Path(tempfile.mkdtemp(prefix=f"nodedb-seed-{seed}-"))
        directory.mkdir(exist_ok=keep is None)
        path = Path(scenario.__code__.co_filename).resolve().relative_to(REPOSITORY.resolve())
        module = ".".join(path.with_suffix("").parts)
        request = directory.absolute(), seed, module, scenario.__name__, pickle.dumps(arguments)
        pickle.dump(request, self._process.stdin)
        self._process.stdin.flush()
        try:
            self._process.stdout.read(1)
        except BaseException:  # A time limit, say. The next scenario would get this one's answer.
            self._kill()
            raise
        outcome = directory / "outcome"
        failure, result = (
            pickle.loads(outcome.read_bytes()) if outcome.exists() else ("the conductor died", None)
        )
        if failure:
            raise SimulationFailed(f"seed {seed}, logs in {directory}\n{failure}")
        if keep is None:
            shutil.rmtree(directory)
        return result

    def _kill(self) -> None:
        import psutil  # The simulated processes are forks of this module, and do without it.

        launcher = psutil.Process(self._process.pid)
        for process in (launcher, *launcher.children(recursive=True)):
            with contextlib.suppress(psutil.NoSuchProcess):
                process.kill()
        _shared_launcher.cache_clear()

    def close(self, *_) -> None:
        self._process.communicate()

    def __enter__(self) -> "Launcher":
        return self

    __exit__ = close


@cache
def _shared_launcher() -> Launcher:
    launcher = Launcher()
    atexit.register(launcher.close)
    return launcher


def simulate(scenario, *arguments, seed: int = 1, keep: Path | None = None):
    """Do ``Launcher.run`` with this process's launcher."""
    return _shared_launcher().run(scenario, *arguments, seed=seed, keep=keep)


def _failures_in_logs(world: World):
    for machine in world.machines:
        log = machine.log()
        if starts := [log.index(words) for words in FAILURES_IN_LOGS if words in log]:
            yield f"{machine.name} has logged:\n{log[max(min(starts) - 200, 0) :][:6000]}"


def _conduct(directory: Path, seed: int, module: str, name: str, arguments: bytes) -> None:
    os.chdir(directory)
    redirect_output(ROOT / "world.log")
    world, failures, result = World(seed), [], None
    try:
        scenario = getattr(importlib.import_module(module), name)
        work = scenario(world, *pickle.loads(arguments))
        result = library.new_event_loop().run_until_complete(work)
    except BaseException:  # noqa: BLE001  raised again by the launcher's caller
        failures.append(f"at {world.now:.3f} s: {traceback.format_exc()}")
    world.close()
    failures += _failures_in_logs(world)
    (ROOT / "outcome").write_bytes(pickle.dumps(("\n".join(failures), result)))


def _serve() -> None:
    library.install()
    for module in IMPORTED_ONCE:
        importlib.import_module("nodedb.runtime.stack").import_in_one_block(module)
    sys.modules["sql.system_catalogs"].virtual_tables()
    # This system call is made through ctypes, and would keep the real disk busy.
    sys.modules["nodedb.runtime.system.files"]._sync_file_range = lambda *_: 0
    page_cache.install(sys.modules["nodedb.runtime.system.page_cache"])
    gc.freeze()
    while sys.stdin.buffer.peek(1):
        request = pickle.load(sys.stdin.buffer)
        if not (pid := os.fork()):
            try:
                _conduct(*request)
            except BaseException:  # noqa: BLE001  a fork must not return
                traceback.print_exc()
            os._exit(0)
        os.waitpid(pid, 0)
        os.write(1, b".")
    os._exit(0)


if __name__ == "__main__":
    _serve()
