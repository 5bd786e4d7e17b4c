"""``nodedb workload init|run|check NAME``: load for a cluster, by clients that check the answers.

Exit status 1 if anything was broken, or an error came that no client of a healthy cluster sees.
"""

from __future__ import annotations

import asyncio
import json
import math
import signal
import urllib.parse
from typing import TYPE_CHECKING, Any, Final, NamedTuple

from nodedb.cli.address import SQL_URL_DEFAULT, BadUrl, SqlTarget, add_url, parse_sql_url, url_of
from nodedb.cli.failure import CommandFailed
from nodedb.cli.token import seconds_of

if TYPE_CHECKING:
    import argparse
    from collections.abc import Coroutine, Sequence

    from nodedb.cli.workload.hosts import Hosts
    from nodedb.cli.workload.workload import Workload


class Flag(NamedTuple):
    """A number that only some workloads take."""

    name: str
    default: int
    help: str


_NAMES: Final = {
    "bank": "transfers between accounts; the sum stays the same",
    "kv": "single rows; no read shows an older value than was known",
    "append": "transactions on lists; all reads agree on their order",
    "ycsb": "the core workloads A to F of YCSB",
    "tpcc": "orders, payments and deliveries of TPC-C",
}
_SCALES: Final = {
    "bank": (Flag("accounts", 1000, "fewer: more conflicts"),),
    "kv": (Flag("keys", 1000, "rows"), Flag("value-bytes", 100, "of each row")),
    "append": (Flag("keys", 16, "lists in use at a time; fewer: more conflicts"),),
    "ycsb": (Flag("records", 1000, "rows"), Flag("field-bytes", 100, "of each of the ten fields")),
    "tpcc": (
        Flag("warehouses", 1, "of ten districts each"),
        Flag("scale-down", 10, "divides items, customers and orders; 1: as specified"),
    ),
}
"""What ``init`` takes."""
_READ_PERCENTS: Final = {"bank": 10, "kv": 50, "append": 50}
_CONNECT_SECONDS: Final = 5.0
ISOLATION_LEVELS: Final = ("read committed", "repeatable read", "serializable")


def add_parser(commands: Any) -> None:
    """Add ``workload`` and its commands."""
    workload = commands.add_parser(
        "workload",
        help="load for a cluster, with a check",
        description="Run clients against a cluster, or any PostgreSQL, and fail if an answer was "
        "wrong. The tables are in the schema workload_NAME.",
        epilog="Clients are spread over the hosts of the URL. Lost connections and transactions "
        "tried again (40001, or 40003 in a block) are counted; any other error fails the run. "
        "SIGINT ends it early, and it is checked all the same. Several commands may run bank and "
        "append at once.",
    )
    actions = workload.add_subparsers(dest="action", required=True)
    init = actions.add_parser("init", help="make the tables; harmless if they are there")
    run_ = actions.add_parser("run", help="run clients, then check what they have left")
    check = actions.add_parser("check", help="check the rows as every node shows them")
    for action in (init, run_, check):
        names = action.add_subparsers(dest="name", required=True, metavar="NAME")
        for name, what in _NAMES.items():
            parser = names.add_parser(name, help=what)
            add_url(parser)
            if action is init:
                _add_init(parser, name)
            elif action is run_:
                _add_run(parser, name)


def _add_init(parser: argparse.ArgumentParser, name: str) -> None:
    parser.add_argument("--drop", action="store_true", help="drop the tables first")
    for flag in _SCALES[name]:
        shown = f"{flag.help} (default {flag.default})"
        parser.add_argument(
            f"--{flag.name}", type=positive, default=flag.default, metavar="N", help=shown
        )


def _add_run(parser: argparse.ArgumentParser, name: str) -> None:
    parser.add_argument(
        "--duration", type=seconds_of, default=10, metavar="TIME", help="30, 10m, 2h (default 10)"
    )
    parser.add_argument(
        "--concurrency", type=positive, default=16, metavar="N", help="clients (default 16)"
    )
    parser.add_argument(
        "--rate",
        type=rate_of,
        default=0.0,
        metavar="N",
        help="transactions a second over all clients; latency counts from when each was due",
    )
    parser.add_argument("--seed", type=int, default=0, metavar="N", help="of what clients choose")
    parser.add_argument(
        "--isolation", choices=ISOLATION_LEVELS, default=ISOLATION_LEVELS[0], help="of all blocks"
    )
    parser.add_argument(
        "--timeout",
        type=seconds_of,
        default=30,
        metavar="TIME",
        help="without an answer for so long the connection counts as lost (default 30)",
    )
    parser.add_argument("--format", choices=("text", "json"), default="text", help="json: by line")
    if name == "ycsb":
        parser.add_argument(
            "--mix", choices=tuple("abcdef"), default="a", help="the core workload (default a)"
        )
        parser.add_argument(
            "--distribution",
            choices=("zipfian", "latest", "uniform"),
            default="",
            help="of the records asked for (default: the mix's own)",
        )
    if name in _READ_PERCENTS:
        default = _READ_PERCENTS[name]
        parser.add_argument(
            "--read-percent",
            type=percent,
            default=default,
            metavar="N",
            help=f"share of reads (default {default})",
        )


def positive(text: str) -> int:
    """Read a number above 0. Raises ValueError."""
    number = int(text)
    if number < 1:
        raise ValueError(text)
    return number


def percent(text: str) -> int:
    """Read a number from 0 to 100. Raises ValueError."""
    number = int(text)
    if not 0 <= number <= 100:
        raise ValueError(text)
    return number


def rate_of(text: str) -> float:
    """Read a rate, which is finite and above 0. Raises ValueError."""
    rate = float(text)
    if not 0 < rate < math.inf:
        raise ValueError(text)
    return rate


def run(arguments: argparse.Namespace) -> int:
    """Make, run or check a workload."""
    from nodedb.cli.workload.catalog import WORKLOADS  # noqa: PLC0415  needs asyncpg

    hosts = hosts_of(parse_sql_url(url_of(arguments, SQL_URL_DEFAULT)))
    workload_type = WORKLOADS[arguments.name]
    actions = {"init": _init, "run": _run, "check": _check}
    return _finish(actions[arguments.action](arguments, workload_type, hosts))


def _finish(work: Coroutine[Any, Any, int]) -> int:
    import uvloop  # noqa: PLC0415  only here

    from nodedb.cli.workload.workload import WorkloadFailed  # noqa: PLC0415

    try:
        with asyncio.Runner(loop_factory=uvloop.new_event_loop) as runner:
            return runner.run(work)
    except WorkloadFailed as error:
        raise CommandFailed(str(error)) from error


def hosts_of(target: SqlTarget) -> Hosts:
    """Return the nodes of a URL, each with what the driver has to know."""
    from nodedb.cli.workload.hosts import Host, Hosts  # noqa: PLC0415  needs asyncpg

    options = {"application_name": "nodedb workload", **target.options}
    try:
        timeout = float(options.pop("connect_timeout", _CONNECT_SECONDS))
    except ValueError:
        raise BadUrl("connect_timeout must be a number of seconds") from None
    return Hosts(
        [
            Host(
                f"[{host}]:{port}" if ":" in host else f"{host}:{port}",
                {
                    "dsn": f"postgresql:///?{urllib.parse.urlencode(options)}",
                    "host": host,
                    "port": port,
                    "user": target.user,
                    "password": target.password,
                    "database": target.database,
                    "timeout": timeout,
                },
            )
            for host, port in target.hosts
        ]
    )


async def _init(arguments: argparse.Namespace, workload_type: type[Workload], hosts: Hosts) -> int:
    from nodedb.cli.workload.run import at_any_host  # noqa: PLC0415
    from nodedb.cli.workload.tables import make_tables  # noqa: PLC0415

    name = arguments.name
    scale = {flag.name: getattr(arguments, flag.name.replace("-", "_")) for flag in _SCALES[name]}
    is_new = await at_any_host(
        hosts,
        name,
        lambda connection: make_tables(connection, workload_type, scale, drops=arguments.drop),
    )
    print(f"{name}: {'made' if is_new else 'there already'}, {_shown(scale)}")
    return 0


def _shown(scale: dict[str, int]) -> str:
    return ", ".join(f"{key} {value}" for key, value in scale.items())


async def _run(arguments: argparse.Namespace, workload_type: type[Workload], hosts: Hosts) -> int:
    from nodedb.cli.workload import record  # noqa: PLC0415
    from nodedb.cli.workload.run import Run, RunPace  # noqa: PLC0415
    from nodedb.cli.workload.workload import Options  # noqa: PLC0415

    options = Options(
        clients=arguments.concurrency,
        seed=arguments.seed,
        isolation=arguments.isolation,
        read_percent=getattr(arguments, "read_percent", 0),
        mix=getattr(arguments, "mix", ""),
        distribution=getattr(arguments, "distribution", ""),
    )
    pace = RunPace(arguments.duration, arguments.rate, arguments.timeout)
    run_ = Run(workload_type, hosts, options, pace)
    loop = asyncio.get_running_loop()

    def stop() -> None:
        run_.stop()
        # A second one ends the command where it is.
        for number in (signal.SIGINT, signal.SIGTERM):
            loop.remove_signal_handler(number)

    for number in (signal.SIGINT, signal.SIGTERM):
        loop.add_signal_handler(number, stop)
    is_json = arguments.format == "json"
    heads = [] if is_json else [record.progress_head()]

    def show(second: dict[str, Any]) -> None:
        while heads:
            print(heads.pop())
        print(json.dumps(second) if is_json else record.progress_line(second), flush=True)

    summary = await run_.run(show)
    summary |= {"workload": arguments.name, "seed": arguments.seed}
    print(json.dumps(summary) if is_json else "\n".join(record.summary_lines(summary)))
    return 1 if summary["violations"] or summary["unexpected"] else 0


async def _check(arguments: argparse.Namespace, workload_type: type[Workload], hosts: Hosts) -> int:
    from nodedb.cli.workload.run import at_any_host, check_everywhere  # noqa: PLC0415
    from nodedb.cli.workload.tables import scale_of  # noqa: PLC0415
    from nodedb.cli.workload.workload import Options  # noqa: PLC0415

    name = arguments.name
    scale = await at_any_host(hosts, name, lambda connection: scale_of(connection, name))
    workload = workload_type(scale, Options(), _fail)
    violations = await check_everywhere(hosts, workload)
    return _print_violations(violations)


def _fail(sentence: str) -> None:
    raise CommandFailed(sentence)


def _print_violations(violations: Sequence[str]) -> int:
    for violation in violations:
        print(f"violation: {violation}")
    if not violations:
        print("no violation")
    return 1 if violations else 0
