"""Which distribution the tables of a test get, unless its SQL or its flags choose one.

By default a database's tables are at home, in one group. A test of work over several groups would
then pass without leaving that group, so such tests run with ``nodedb.distribution = hash``: those that
ask for a number of groups other than 1. ``pytest --distribution`` overrides this rule, and the marker
``distribution`` overrides both. ``tenant`` runs nodes that shard every table (``tenant_node.py``), and
``nullable`` lets them take nullable columns for that.
"""

import sys
from collections.abc import Sequence
from functools import cache
from itertools import pairwise
from pathlib import Path
from typing import NamedTuple

VARIABLE = "nodedb.distribution"
NAMES = ("auto", "home", "hash", "tenant", "nullable")
_TENANT_NODE = sys.executable, str(Path(__file__).with_name("tenant_node.py"))
_PROGRAMS = {"tenant": _TENANT_NODE, "nullable": (*_TENANT_NODE, "--nullable")}


class DistributionChoice(NamedTuple):
    """The distribution for a node, and for one that asks for several groups; "auto" needs no flag."""

    usual: str = "auto"
    with_groups: str = "auto"

    def flags_beside(self, flags: Sequence[str]) -> tuple[str, ...]:
        """Return what to add to a node's flags."""
        if any(flag.startswith(f"{VARIABLE}=") for flag in flags):
            return ()
        counts = [value for name, value in pairwise(flags) if name == "--num-groups"]
        chosen = self.with_groups if counts and counts[-1] != "1" else self.usual
        chosen = "hash" if chosen in _PROGRAMS else chosen
        return () if chosen == "auto" else ("--set", f"{VARIABLE}={chosen}")

    def program_for(self, nodedb: Sequence[str]) -> Sequence[str]:
        """Return what to run in place of the plain command."""
        return _PROGRAMS.get(self.usual, nodedb)


@cache
def is_older_than_homes(python_path: str) -> bool:
    """Tell whether a node's PYTHONPATH is a release that hashes all tables, and has no choice."""
    if not (python_path and Path(python_path, "nodedb").is_dir()):
        return False
    return not any(
        VARIABLE.encode() in each.read_bytes() for each in Path(python_path).rglob("*.py")
    )


def choose(wanted: str | None) -> DistributionChoice:
    """Return the choice for a test; ``wanted`` is a marker's or an option's."""
    if wanted is not None:
        return DistributionChoice(wanted, wanted)
    return DistributionChoice("auto", "hash")
