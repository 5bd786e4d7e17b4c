"""``nodedb reset-password``: replaces a lost password while the node keeps running.

It asks the node through the socket in its store, which only the store's owner can open. The role is
in the catalog, so the new password counts on all nodes of a cluster.
"""

from __future__ import annotations

import secrets
import sys
from pathlib import Path
from typing import TYPE_CHECKING, Any

from nodedb.cli.failure import CommandFailed

if TYPE_CHECKING:
    import argparse

_PASSWORD_BYTES = 18
_SECONDS = 60.0


def add_parser(commands: Any) -> None:
    """Add the command."""
    parser = commands.add_parser(
        "reset-password",
        help="give a role a new password, as the owner of a running node's store",
        description="Gives a role a new password, and prints it unless it comes from a file.",
    )
    parser.add_argument("--store", type=Path, required=True, metavar="DIR", help="the node's store")
    parser.add_argument(
        "--password-file", type=Path, metavar="FILE", help="its first line is the new password"
    )
    parser.add_argument(
        "--as",
        dest="superuser",
        default="nodedb",
        metavar="ROLE",
        help="a superuser who does it (default: nodedb)",
    )
    parser.add_argument("role", nargs="?", default="nodedb", metavar="ROLE", help="default: nodedb")


def run(arguments: argparse.Namespace) -> int:
    """Set the password, and lift an expiry that has passed. Only a SCRAM secret is sent."""
    from nodedb.pgwire.login.auth import make_scram_secret  # noqa: PLC0415  only this command

    password = secrets.token_urlsafe(_PASSWORD_BYTES)
    if arguments.password_file is not None:
        lines = arguments.password_file.read_text(encoding="utf-8").splitlines()
        if not lines or not lines[0]:
            raise CommandFailed(f"{arguments.password_file}: no password in its first line")
        password = lines[0]
    _ask(arguments.store, arguments.superuser, arguments.role, make_scram_secret(password))
    if arguments.password_file is None:
        print(password)
    print(f'the password of role "{arguments.role}" was changed', file=sys.stderr)
    return 0


def _ask(store: Path, superuser: str, role: str, secret: str) -> None:
    """Have the running node change the role. Raises CommandFailed, OSError."""
    import pg8000.exceptions  # noqa: PLC0415  only this command
    from pg8000.core import CoreConnection  # noqa: PLC0415

    from nodedb.storage.local_socket import connect_locally  # noqa: PLC0415

    name, text = role.replace('"', '""'), role.replace("'", "''")
    channel = connect_locally(store)
    channel.settimeout(_SECONDS)
    try:
        connection = CoreConnection(
            superuser, database="nodedb", sock=channel, application_name="nodedb reset-password"
        )
        found = connection.execute_simple(
            f"SELECT rolvaliduntil < now() FROM pg_roles WHERE rolname = '{text}'"
        )
        until = " VALID UNTIL 'infinity'" if found.rows == [[True]] else ""
        connection.execute_simple(f"ALTER ROLE \"{name}\" PASSWORD '{secret}'{until}")
        connection.close()
    except pg8000.exceptions.DatabaseError as error:
        raise CommandFailed(f"the node refuses: {error.args[0].get('M')}") from None
    except pg8000.exceptions.InterfaceError as error:
        raise CommandFailed(f"the node does not answer: {error}") from error
    finally:
        channel.close()
