"""The commands that findings suggest, quoted for a shell because they contain users' names."""

from __future__ import annotations

import shlex
import urllib.parse
from typing import TYPE_CHECKING, Final

from nodedb.runtime.config.shown import CONFIG_FILE, HIDDEN, SECRET_HASH

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from nodedb.cli.doctor.facts import ExaminedNode, GatheredFacts

START_SERVICE: Final = "systemctl start nodedb"
SET_CLOCK: Final = "timedatectl set-ntp true"


def in_database(url: str, database: str) -> str:
    """Return the URL of another database of the same nodes."""
    scheme, _, rest = url.partition("://")
    place, mark, options = rest.partition("?")
    path = urllib.parse.quote(database, safe="")
    return f"{scheme}://{place.partition('/')[0]}/{path}{mark}{options}"


def by_url(facts: GatheredFacts, words: str) -> str:
    """Return a command of ``nodedb`` that goes to the node that was asked."""
    return f"nodedb {words} --url {shlex.quote(facts.url)}" if facts.url else f"nodedb {words}"


def sql_command(facts: GatheredFacts, *statements: str, database: str | None = None) -> str:
    """Return the command that runs statements."""
    url = in_database(facts.url, database) if database and facts.url else facts.url
    where = f" --url {shlex.quote(url)}" if url else ""
    return f"nodedb sql{where}" + "".join(f" -c {_quoted(each)}" for each in statements)


def _quoted(statement: str) -> str:
    """Take double quotes where they are safe: SQL is full of single ones."""
    is_plain = not set(statement) & set('"$`\\!')
    return f'"{statement}"' if is_plain else shlex.quote(statement)


def restart_with(node: ExaminedNode, changes: Mapping[str, Sequence[str]]) -> tuple[str, str]:
    """Return advice and command that give a node other settings; no value takes one away.

    The command is the node's own, changed. One that has a file of settings gets none: its flags
    would hide the file.
    """
    words = [
        f"with {' '.join(_flag(name, value) for value in values)}"
        if values
        else f"without --{name.replace('_', '-')}"
        for name, values in changes.items()
    ]
    advice = f"Restart node {node.node_id} {' and '.join(words)}"
    if file := node.flag(CONFIG_FILE):
        return f"{advice}: its settings are in {file}.", ""
    if node.flags is None:
        return f"{advice}.", ""
    flags = [
        _flag(name, value)
        for name, values in {**node.flags, **changes}.items()
        for value in values
        if name != SECRET_HASH
    ]
    if any(HIDDEN in flag for flag in flags):
        return f"{advice}.", ""
    return f"{advice}.", " ".join(["nodedb start", *flags])


def _flag(name: str, value: str) -> str:
    flag = "--" + name.replace("_", "-")
    return flag if value == "true" else f"{flag} {shlex.quote(value)}"


def renew_command(directory: str, *hosts: str, has_authority_key: bool = False) -> str:
    """Return the command that renews a node's certificate."""
    authority = "" if has_authority_key else ' --ca-dir "$CA_DIR"'
    names = "".join(f" {shlex.quote(host)}" for host in hosts)
    return f"nodedb cert renew --certs-dir {shlex.quote(directory)}{authority}{names}"
