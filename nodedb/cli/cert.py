"""``nodedb cert``: make, replace and list certificates, keys and the cluster secret.

Exit status: 0 when done, 1 when something cannot be made or used; ``list`` also returns 1 when a
certificate in the directory cannot be used.
"""

from __future__ import annotations

import datetime
import json
import sys
from pathlib import Path
from typing import TYPE_CHECKING, Final

from nodedb.runtime.certificates import (
    CA_DAYS,
    LEAF_DAYS,
    CertificateError,
    ListedCertificate,
    create_ca,
    create_client,
    create_node,
    create_secret,
    list_certificates,
)
from nodedb.runtime.certificates.files import renew_node
from nodedb.runtime.certificates.rotation import authority_name, find_rotation, take_step
from nodedb.runtime.clock import SystemClock

if TYPE_CHECKING:
    import argparse

_HAND_OUT: Final = {
    0: "bring ca.crt to all nodes and clients, and kill -HUP the nodes; then it is over",
    1: "bring ca.crt to all nodes and clients, and kill -HUP the nodes, before the next step",
    2: "bring ca.crt and node.crt to all nodes and kill -HUP them, and client.*.crt to clients,"
    " before the next step",
}
_COLUMNS: Final = ("file", "kind", "names", "expires", "days left", "problem")


def add_parser(subparsers: argparse._SubParsersAction[argparse.ArgumentParser]) -> None:
    """Add ``cert`` and its commands to the command line."""
    parser = subparsers.add_parser("cert", help="make and list certificates")
    commands = parser.add_subparsers(dest="cert_command", required=True)

    ca = commands.add_parser("create-ca", help="make the authority that signs certificates")
    _add_common(ca, CA_DAYS)

    node = commands.add_parser("create-node", help="make the certificate of a node")
    _add_common(node, LEAF_DAYS)
    _add_leaf(node)
    node.add_argument("hosts", nargs="+", metavar="HOST", help="name or address of the node")

    renew = commands.add_parser(
        "renew",
        help="give a node's certificate a new term, for the same key and hosts",
        description="Signs a node's key anew, for the hosts that its certificate has. A running "
        "node takes the new one over within seconds.",
    )
    _add_certs_dir(renew)
    _add_ca_dir(renew)
    renew.add_argument(
        "--days", type=int, default=LEAF_DAYS, help=f"validity (default: {LEAF_DAYS})"
    )
    renew.add_argument("hosts", nargs="*", metavar="HOST", help="a further name or address")

    client = commands.add_parser(
        "create-client",
        help="make the certificate of a user",
        description="Makes a certificate by which a role logs in where a rule says so: nodedb start"
        " --hba 'hostssl all all all cert'",
    )
    _add_common(client, LEAF_DAYS)
    _add_leaf(client)
    client.add_argument("user", metavar="USER", help="the SQL user it stands for")

    secret = commands.add_parser("create-secret", help="make the secret that all nodes share")
    secret.add_argument("file", type=Path, metavar="FILE", help="where to write it")

    rotate = commands.add_parser(
        "rotate",
        help="replace the authority, step by step",
        description="Shows where the replacement of the authority is and what comes next; with"
        " --next it takes that step.",
    )
    _add_certs_dir(rotate)
    rotate.add_argument("--next", action="store_true", help="take the next step")
    rotate.add_argument(
        "--days", type=int, default=CA_DAYS, help=f"validity of the new one (default: {CA_DAYS})"
    )
    rotate.add_argument(
        "nodes", nargs="*", type=Path, metavar="DIR", help="certificate directories of nodes"
    )

    listing = commands.add_parser("list", help="show certificates and when they expire")
    _add_certs_dir(listing)
    listing.add_argument("--format", choices=("table", "json"), default="table")


def run(arguments: argparse.Namespace) -> int:
    """Carry out one of the commands; returns the exit status."""
    now = datetime.datetime.fromtimestamp(SystemClock().wall_us() // 1_000_000, datetime.UTC)
    try:
        if arguments.cert_command == "list":
            return _list(arguments, now)
        if arguments.cert_command == "rotate":
            return _rotate(arguments, now)
        for path in _create(arguments, now):
            print(path)
    except CertificateError as error:
        print(f"nodedb: {error}", file=sys.stderr)
        return 1
    return 0


def _create(arguments: argparse.Namespace, now: datetime.datetime) -> list[Path]:
    command = arguments.cert_command
    if command == "create-secret":
        create_secret(arguments.file)
        return [arguments.file]
    directory: Path = arguments.certs_dir
    if command == "renew":
        authority = arguments.ca_dir or directory
        return renew_node(directory, authority, arguments.hosts, now, days=arguments.days)
    options = {"days": arguments.days, "overwrite": arguments.overwrite}
    if command == "create-ca":
        return create_ca(directory, now, **options)
    options["new_key"] = arguments.new_key
    ca_directory = arguments.ca_dir or directory
    if command == "create-node":
        return create_node(directory, ca_directory, arguments.hosts, now, **options)
    return create_client(directory, ca_directory, arguments.user, now, **options)


def _rotate(arguments: argparse.Namespace, now: datetime.datetime) -> int:
    """Take a step if asked to; say where the rotation is, what to do now, and what comes next."""
    directory, nodes = arguments.certs_dir, arguments.nodes
    if arguments.next:
        for path in take_step(directory, nodes, now, days=arguments.days):
            print(f"wrote {path}")
    rotation = find_rotation(directory, nodes)
    if arguments.next:
        print(f"step {rotation.done or 3} of 3 is done")
    new = authority_name(rotation.new)
    old = ", ".join(authority_name(each) for each in rotation.old)
    places = {
        0: f"{new} is the only authority; no rotation is under way",
        1: f"{old} signs, {new} is trusted beside it",
        2: f"{new} signs, {old} is still trusted",
    }
    steps = {
        0: "make a new authority, trusted beside this one",
        1: f"have {new} sign the certificates of nodes and clients",
        2: f"trust {old} no more",
    }
    print(f"now: {places[rotation.done]}")
    if rotation.done or arguments.next:
        print(f"do: {_HAND_OUT[rotation.done]}")
    if rotation.done or not arguments.next:
        print(f"next: nodedb cert rotate --next will {steps[rotation.done]}")
    return 0


def _list(arguments: argparse.Namespace, now: datetime.datetime) -> int:
    listed = list_certificates(arguments.certs_dir, now)
    if arguments.format == "json":
        print(json.dumps([_as_json(each, now) for each in listed], indent=2))
    else:
        rows = [_COLUMNS, *(_as_row(each, now) for each in listed)]
        widths = [max(len(row[place]) for row in rows) for place in range(len(_COLUMNS))]
        for row in rows:
            cells = (cell.ljust(width) for cell, width in zip(row, widths, strict=True))
            print("  ".join(cells).rstrip())
    return 1 if any(each.problem for each in listed) else 0


def _as_row(each: ListedCertificate, now: datetime.datetime) -> tuple[str, ...]:
    names = ", ".join(each.names)
    expires = f"{each.not_after:%Y-%m-%d %H:%M:%S} UTC"
    if each.part:
        names += f" ({each.part})"
    return (each.file, each.kind, names, expires, str(_days_left(each, now)), each.problem)


def _as_json(each: ListedCertificate, now: datetime.datetime) -> dict[str, object]:
    return {
        "file": each.file,
        "kind": each.kind,
        "part": each.part,
        "subject": each.subject,
        "names": list(each.names),
        "expires": each.not_after.isoformat(),
        "days_left": _days_left(each, now),
        "problem": each.problem,
    }


def _days_left(each: ListedCertificate, now: datetime.datetime) -> int:
    return (each.not_after - now).days


def _add_certs_dir(parser: argparse.ArgumentParser) -> None:
    parser.add_argument(
        "--certs-dir", type=Path, default=Path("certs"), metavar="DIR", help="default: certs"
    )


def _add_leaf(parser: argparse.ArgumentParser) -> None:
    parser.add_argument(
        "--new-key", action="store_true", help="with --overwrite: do not keep the key"
    )
    _add_ca_dir(parser)


def _add_ca_dir(parser: argparse.ArgumentParser) -> None:
    parser.add_argument(
        "--ca-dir",
        type=Path,
        default=None,
        metavar="DIR",
        help="where ca.crt and ca.key are (default: --certs-dir)",
    )


def _add_common(parser: argparse.ArgumentParser, days: int) -> None:
    _add_certs_dir(parser)
    parser.add_argument("--days", type=int, default=days, help=f"validity (default: {days})")
    parser.add_argument("--overwrite", action="store_true", help="replace what exists")
