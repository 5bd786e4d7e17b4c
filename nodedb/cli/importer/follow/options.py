"""The flags of a move. This module loads no driver, so that ``--help`` stays quick."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from nodedb.cli.address import BadUrl

if TYPE_CHECKING:
    import argparse

_STEPS: Final = {
    "follow": "after the copy, keep applying the source's changes, and show the lag",
    "finish": "once the source's writers are stopped: wait for the last change, set the "
    "sequences, compare the rows, and remove the slot",
    "abandon": "stop following and remove the slot; the database stays as it is",
}


def add_move_options(parser: argparse.ArgumentParser) -> None:
    """Add ``--follow`` and the flags that go with it."""
    group = parser.add_argument_group("moving a PostgreSQL database while it is in use")
    steps = group.add_mutually_exclusive_group()
    for step, text in _STEPS.items():
        steps.add_argument(f"--{step}", dest="step", action="store_const", const=step, help=text)
    group.add_argument(
        "--compare",
        choices=("before", "after"),
        help="whether --finish compares all rows before or after it switches "
        "(default: before; after keeps the pause short, but may find differences too late)",
    )
    group.add_argument(
        "--identity-full",
        action="store_true",
        help="set REPLICA IDENTITY FULL on the source's tables that have no key",
    )
    group.add_argument(
        "--source-for-nodes",
        metavar="URL",
        help="the source as the nodes reach it (default: SOURCE)",
    )


def check_move_options(arguments: argparse.Namespace) -> None:
    """Refuse flags that contradict each other. Raises BadUrl."""
    if not arguments.step and (arguments.identity_full or arguments.source_for_nodes):
        raise BadUrl("--identity-full and --source-for-nodes need --follow")
    if arguments.compare and arguments.step != "finish":
        raise BadUrl("--compare needs --finish")
    if arguments.step and (arguments.add or len(arguments.sources) > 1):
        raise BadUrl(f"--{arguments.step} takes one source, and no --add")
    if arguments.step and arguments.keep_going:
        raise BadUrl(f"--{arguments.step} needs every table and row: leave out --keep-going")
    if arguments.step in ("finish", "abandon") and arguments.dry_run:
        raise BadUrl(f"--{arguments.step} has no --dry-run")
