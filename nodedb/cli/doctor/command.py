"""``nodedb doctor``: connects to the node, gathers the facts and prints the findings."""

from __future__ import annotations

import argparse
import json
import math
import os
from typing import Any

from nodedb.cli.address import add_url
from nodedb.cli.doctor.findings import DoctorThresholds
from nodedb.cli.node import add_identity
from nodedb.cli.start_flags import add_start_flags

_DESCRIPTION = """Say what is wrong with a node or its cluster, the heaviest first, and how to fix
it. Nothing is changed. With --url it asks a running node: by SQL as a superuser or pg_monitor, or
for less by HTTP. With the flags, variables or --config of `nodedb start` it looks at that node's
store, ports, secret and certificates too, whether the node runs or not, and needs no password."""
_EPILOG = """Exit status: 0 for nothing or only notes, 3 for a warning, 4 for a critical finding; 1
if it was not let in."""


def add_parser(commands: Any) -> None:
    """Add the command."""
    parser = commands.add_parser(
        "doctor",
        help="say what is wrong with a node or cluster, and how to fix it",
        description=" ".join(_DESCRIPTION.split()),
        epilog=" ".join(_EPILOG.split()),
    )
    add_url(parser, what="postgresql://... or http://... of any node")
    parser.add_argument("--format", choices=("text", "json"), default="text", help="of the report")
    parser.add_argument("--list", action="store_true", help="only list the checks")
    parser.add_argument(
        "--skip",
        type=_check_name,
        action="append",
        default=[],
        metavar="CHECK",
        help="leave a check out; may be repeated",
    )
    defaults = ", ".join(
        f"{name}={value:g}" for name, value in DoctorThresholds()._asdict().items()
    )
    parser.add_argument(
        "--threshold",
        type=_threshold,
        action="append",
        default=[],
        metavar="NAME=NUMBER",
        help=f"from where on a figure is a finding; may be repeated ({defaults})",
    )
    add_identity(parser)
    add_start_flags(parser, is_hidden=True)


def _check_name(text: str) -> str:
    from nodedb.cli.doctor.diagnosis import described_checks  # noqa: PLC0415  only this command

    if text not in described_checks():
        raise argparse.ArgumentTypeError(f"no check is called {text!r}: --list has them")
    return text


def _threshold(text: str) -> tuple[str, float]:
    name, _, value = text.partition("=")
    if name not in DoctorThresholds._fields:
        raise argparse.ArgumentTypeError(f"expected one of {', '.join(DoctorThresholds._fields)}")
    try:
        number = float(value)
    except ValueError:
        number = math.nan
    if not 0 <= number <= 1e8:
        raise argparse.ArgumentTypeError(f"{text!r}: expected a number from 0 to 100000000")
    return name, number


def run(arguments: argparse.Namespace) -> int:
    """Print the report; returns the status of its heaviest finding."""
    from nodedb.cli.doctor import diagnosis  # noqa: PLC0415
    from nodedb.cli.doctor.visit import Visit  # noqa: PLC0415  only this command
    from nodedb.cli.visible import visible  # noqa: PLC0415

    if arguments.list:
        for name, what in diagnosis.described_checks().items():
            print(f"{name:<26}{what}")
        return 0
    facts = Visit(arguments, os.environ).gather()
    limits = DoctorThresholds(**dict(arguments.threshold))
    findings = diagnosis.diagnose(facts, limits, arguments.skip)
    if arguments.format == "json":
        print(json.dumps(diagnosis.as_json(facts, findings), indent=2))
    else:
        for line in diagnosis.as_lines(facts, findings):
            # Names in it are anybody's: none may pass for a line with a command.
            print(visible(line).replace("\n", "\\n"))
    return diagnosis.exit_status(findings)
