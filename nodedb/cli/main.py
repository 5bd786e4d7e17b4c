"""``nodedb``: start a node, and the operator's commands, a module each.

Flags of ``start`` are derived from ``NodeConfig``; merging and checking are the config package's.
What a command needs is imported when it runs, so that ``nodedb start`` does not pay for the others.

Exit status: 0 for success; 1 when the node could not start or had to stop, or a command failed; 2
for bad settings or arguments.
"""

import argparse
import asyncio
import contextlib
import gc
import importlib
import logging
import os
import sys
from collections.abc import Callable, Coroutine, Sequence
from dataclasses import replace
from functools import partial
from typing import Any, Final

import nodedb.cli.platform_check  # noqa: F401  before all others
from nodedb.cli.address import BadUrl
from nodedb.cli.failure import CommandFailed
from nodedb.cli.start_flags import add_start_flags, check_variables, start_flags_of
from nodedb.runtime import log, stack
from nodedb.runtime.commit import describe_commit
from nodedb.runtime.config import ConfigFaults, NodeConfig, load_config
from nodedb.runtime.config.cluster_checks import idle_flags
from nodedb.runtime.config.node_facts import idle_variables
from nodedb.runtime.errors import StartAgain, StorageError
from nodedb.runtime.memory import UNLIMITED_BYTES, process_limits
from nodedb.runtime.system.cores import usable_cores
from nodedb.runtime.system.processes import can_supervise
from nodedb.runtime.system.stacks import bound_thread_stacks
from nodedb.runtime.version import describe_build
from nodedb.server.multiprocess import layout
from nodedb.server.multiprocess.process_slot import ProcessSlot, take_slot
from nodedb.server.node.departure import has_departed, has_departed_while_down, log_departure
from nodedb.server.node.former_stores import set_aside
from nodedb.server.node.service_manager import ServiceManager
from nodedb.server.node.stop_signals import was_told_to_stop
from nodedb.storage.store import is_of_earlier_release
from sql.release import RELEASE

_MODULES: Final = {
    "node": "node",
    "token": "token",
    "sql": "sql",
    "demo": "demo",
    "cert": "cert",
    "backup": "backup.command",
    "restore": "backup.restore",
    "import": "importer.command",
    "doctor": "doctor.command",
    "check": "check",
    "distribute": "distribute",
    "debug": "debug",
    "workload": "workload.command",
    "reset-password": "reset_password",
}
"""Each command's module, with ``add_parser(commands)`` and ``run(arguments)``, the exit status."""
# Young objects of a statement die by reference count; collecting often only costs latency.
GC_THRESHOLDS: Final = (50_000, 25, 100)
SWITCH_INTERVAL_SECONDS: Final = 0.0005
_STOPPED_UNDER_COMPOSE: Final = 143
"""What Docker shows for most containers that SIGTERM has ended."""
_ONE_PROCESS_ONLY: Final = "only Linux runs a node of several processes, or opens the store of one"
_FIRST_STEPS: Final = """
first steps:
  nodedb demo                  try a cluster of three nodes, with sample data
  nodedb start --store data    start a node that keeps its data
  nodedb sql                   open a SQL shell to the node on this machine
  nodedb COMMAND --help        read more about a command"""


def _parser(only: str = "") -> argparse.ArgumentParser:
    """Return the parser of all commands, or of one: the others' modules are then not imported."""
    parser = argparse.ArgumentParser(prog="nodedb", description="A distributed SQL database node.")
    commands = parser.add_subparsers(
        dest="command", required=True, title="commands", metavar="COMMAND"
    )
    if only in {"", "start"}:
        _add_start(commands)
    for name in (only,) if only else _MODULES:
        if name in _MODULES:
            module = importlib.import_module(f"nodedb.cli.{_MODULES[name]}")
            module.add_parser(commands)
            commands.choices[name].set_defaults(run_command=module.run)
    if only in {"", "version"}:
        version = commands.add_parser("version", help="print the version")
        version.add_argument(
            "--build",
            action="store_true",
            help="add the commit, Python's version, and whether it is compiled",
        )
        version.set_defaults(run_command=_version)
    return parser


def _add_start(commands: Any) -> None:
    start = commands.add_parser(
        "start",
        help="start a node",
        description="Start a node. Each setting is a flag (--sql-addr), a variable "
        "(NODEDB_SQL_ADDR) or a key of the TOML file (sql_addr); flags win over variables, and "
        "those over the file. Lists are separated by commas.",
    )
    add_start_flags(start)


def _announcer() -> Callable[[str], None]:
    """Return what says that the node serves. Made before the node has children."""
    manager = ServiceManager()

    def announce(line: str) -> None:
        print(line, flush=True)
        manager.tell_ready(line)

    return announce


def start_without_http(flags: Sequence[str]) -> int:
    """Do as ``nodedb start`` for a node inside a program; returns the exit status."""
    given = ["start", *flags]
    return _start(_parser("start").parse_args(given), given, has_http=False)


def _start(arguments: argparse.Namespace, given: Sequence[str], *, has_http: bool = True) -> int:
    slot = take_slot()
    flags = start_flags_of(arguments)

    def read_config() -> NodeConfig:
        config = replace(load_config(flags, os.environ, arguments.config), has_http=has_http)
        check_variables(config)
        return config if slot is None else slot.settings(config)

    try:
        config = read_config()
    except ConfigFaults as faults:
        for fault in faults.faults:
            print(f"nodedb: {fault}", file=sys.stderr)
        return 2
    number = None if slot is None else slot.number
    log.set_up(config.log_format, is_verbose=config.debug, process=number)
    if slot is not None:
        return _run_process(config, read_config, slot)
    run = partial(_run_node, config, read_config, given)
    if config.rejoin and config.is_clustered:
        return _run_rejoining(config, run)
    if config.idle_when_decommissioned and has_departed(config.store):
        return _idle(config)
    return _run_under_compose(config, run) if config.container == "compose" else run()


def _run_under_compose(config: NodeConfig, run: Callable[[], int]) -> int:
    """Return 0 only for a decommissioned node: ``restart: on-failure`` brings all others back."""
    status = 0 if has_departed(config.store) else run()
    if not has_departed(config.store):
        return status or _STOPPED_UNDER_COMPOSE
    log_departure(config)
    return 0


def _idle(config: NodeConfig) -> int:
    """Wait to be stopped, because ``restart: unless-stopped`` would undo an exit."""
    from nodedb.server.node.idling import idle  # noqa: PLC0415  few starts need it

    return _run_loop(idle(config), ())


def _run_rejoining(config: NodeConfig, run: Callable[[], int]) -> int:
    """Take a start after a decommission for the wish to join again, and idle after any other."""
    while True:
        try:
            if has_departed(config.store):
                set_aside(config.store)
        except (OSError, StorageError) as error:
            print(f"nodedb: {_sentence(error)}", file=sys.stderr)
            return 1
        status = run()
        if not has_departed(config.store):
            return status or (_STOPPED_UNDER_COMPOSE if config.container == "compose" else 0)
        if was_told_to_stop():
            return 0
        if not has_departed_while_down(config.store):
            return _idle(config)


def _run_node(
    config: NodeConfig, read_config: Callable[[], NodeConfig], given: Sequence[str]
) -> int:
    logging.getLogger("nodedb").info("starting on %s", describe_build())
    cores = usable_cores() if can_supervise() else 1
    automatic, automatic_max = (
        layout.automatic_count(cores, process_limits(limit).resident)
        for limit in (config.memory_bytes, config.memory_bytes or UNLIMITED_BYTES)
    )
    count = layout.process_count(config, automatic, automatic_max)
    if 0 < config.memory_bytes < count * layout.IMPORTED_BYTES:
        given_bytes = f"--memory-bytes {config.memory_bytes}"
        print(f"nodedb: {given_bytes}: no node starts in so few bytes", file=sys.stderr)
        return 2
    if config.processes is None and count == 1 < automatic:
        logging.getLogger("nodedb").info(
            "this node uses one core: for many clients, --processes auto uses %d", automatic
        )
    is_supervised = layout.needs_supervisor(config, count)
    if is_supervised and not can_supervise():
        print(f"nodedb: {_ONE_PROCESS_ONLY}", file=sys.stderr)
        return 2
    for sentence in (*(() if is_supervised else idle_flags(config)), *idle_variables(config.set)):
        logging.getLogger("nodedb").warning(sentence)
    if config.insecure:
        logging.getLogger("nodedb").warning(
            "INSECURE: clients from loopback%s are trusted without a password or encryption",
            "".join(f", {network}" for network in config.insecure_network),
        )
    if status := _check_older_peers(config):
        return status
    if is_supervised:
        return _run_supervisor(config, count, given)
    return _run_process(config, read_config, None)


def _check_older_peers(config: NodeConfig) -> int:
    """Return the exit status if the store has to stay as an earlier release left it, else 0."""
    if not is_of_earlier_release(str(config.store)) or layout.secret_path(config.store).exists():
        return 0
    from cluster.transport.credentials.driver import CredentialsError  # noqa: PLC0415
    from nodedb.server.node.older_peers import refuse_older_peers  # noqa: PLC0415  only once

    async def check() -> int:
        await refuse_older_peers(config)
        return 0

    return _run_loop(check(), (StorageError, ValueError, CredentialsError))


def _run_supervisor(config: NodeConfig, count: int, given: Sequence[str]) -> int:
    from nodedb.server.multiprocess.driver import NodeSupervisor  # noqa: PLC0415  one process needs none

    async def serve() -> int:
        return await NodeSupervisor(config, count, given, _announcer()).run()

    return _run_loop(serve(), (StorageError, ValueError))


def _run_process(
    config: NodeConfig, read_config: Callable[[], NodeConfig], slot: ProcessSlot | None
) -> int:
    # numpy, which an extension may load, would start a thread for each core; no product is large.
    os.environ.setdefault("OPENBLAS_NUM_THREADS", "1")
    bound_thread_stacks()
    # What the modules define lives as long as the process: looking for garbage among it, while they
    # are imported or afterwards, takes a fifth of the start and finds next to nothing.
    gc.disable()
    stack.import_in_one_block("nodedb.server.node.node")
    from nodedb.server.node.node import START_FAILURES, NodeServer  # noqa: PLC0415
    from nodedb.server.reload import ReloadFailed  # noqa: PLC0415

    sys.setswitchinterval(SWITCH_INTERVAL_SECONDS)
    gc.freeze()
    gc.enable()
    gc.set_threshold(*GC_THRESHOLDS)

    def read_config_again() -> NodeConfig:
        try:
            return read_config()
        except ConfigFaults as faults:
            raise ReloadFailed("; ".join(faults.faults)) from faults

    async def serve() -> int:
        nonlocal config
        # The loop would keep a set of all asynchronous generators. Operators are such, several for
        # each statement, and closed by the code that opens them (``sql.executor.node``).
        sys.set_asyncgen_hooks(firstiter=None, finalizer=None)
        if slot is not None:
            from nodedb.server.multiprocess.process import SupervisedProcess  # noqa: PLC0415

            return await SupervisedProcess(slot, config, read_config_again).serve()
        # Inside a program the service is that program, and readiness is for it to tell.
        announce = _announcer() if config.has_http else partial(print, flush=True)
        node = NodeServer(config, read_config=read_config_again)
        try:
            return await node.run(announce)
        finally:
            config = node.config_with_ports()

    while True:
        with contextlib.suppress(StartAgain):
            return _run_loop(serve(), START_FAILURES)


def _run_loop(serving: Coroutine[Any, Any, int], failures: tuple[type[Exception], ...]) -> int:
    """Run a node to its end; one of the failures becomes a sentence for the operator."""
    import uvloop  # noqa: PLC0415  not needed to print a usage message

    try:
        with asyncio.Runner(loop_factory=uvloop.new_event_loop) as runner:
            return runner.run(serving)
    except OSError as error:
        where = f"{error.filename}: " if error.filename else ""
        print(f"nodedb: {where}{error.strerror or error}", file=sys.stderr)
        return 1
    except failures as error:
        print(f"nodedb: {error}", file=sys.stderr)
        return 1


def _version(arguments: argparse.Namespace) -> int:
    build = f" (commit {describe_commit()}) on {describe_build()}" if arguments.build else ""
    print(RELEASE + build)
    return 0


def main(arguments: Sequence[str] | None = None) -> int:
    """Run the command line; returns the exit status."""
    given = sys.argv[1:] if arguments is None else arguments
    known = {*_MODULES, "start", "version"}
    only = given[0] if given and given[0] in known else ""
    parser = _parser(only)
    if not given:
        parser.print_help()
        print(_FIRST_STEPS)
        return 0
    if (group := _command_group(parser, given)) is not None:
        # A script whose variable is empty must not take `nodedb workload check $NAME` for success.
        group.exit(2, group.format_help())
    parsed = parser.parse_args(given)
    if parsed.command == "start":
        return _start(parsed, given)
    return _run_command(parsed)


def _command_group(
    parser: argparse.ArgumentParser, words: Sequence[str]
) -> argparse.ArgumentParser | None:
    """Return the parser of a group like ``nodedb node`` if the words name none of its commands."""
    for action in parser._actions:  # noqa: SLF001  argparse has no public way to its subparsers
        if isinstance(action.choices, dict):
            if not words:
                return parser
            if words[0] in action.choices:
                return _command_group(action.choices[words[0]], words[1:])
    return None


def _run_command(parsed: argparse.Namespace) -> int:
    """Run an operator's command; what it raises for the operator becomes one sentence."""
    try:
        status: int = parsed.run_command(parsed)
    except BadUrl as error:
        print(f"nodedb: {error}", file=sys.stderr)
        return 2
    except BrokenPipeError:
        # The reader of our output has seen enough (``| head``); nothing more may be written.
        os.dup2(os.open(os.devnull, os.O_WRONLY), sys.stdout.fileno())
        return 1
    except KeyboardInterrupt:
        return 130
    except Exception as error:
        if not isinstance(error, _operator_errors()):
            raise
        print(f"nodedb: {_sentence(error)}", file=sys.stderr)
        return 1
    return status


def _sentence(error: Exception) -> str:
    from nodedb.cli.visible import visible  # noqa: PLC0415  a server's message may quote anybody

    if isinstance(error, OSError) and error.strerror:
        return f"{error.filename}: {error.strerror}" if error.filename else error.strerror
    return visible(str(error))


def _operator_errors() -> tuple[type[Exception], ...]:
    """Return what commands raise for the operator. Asked only when something was raised."""
    from nodedb.backup.errors import BackupFailed  # noqa: PLC0415
    from nodedb.cli.http_client import Unreachable  # noqa: PLC0415
    from nodedb.cli.sql_client import ConnectionFailed, SqlFailed  # noqa: PLC0415

    failures = CommandFailed, BackupFailed, Unreachable, ConnectionFailed, SqlFailed
    return (*failures, OSError, ValueError)


if __name__ == "__main__":
    sys.exit(main())
