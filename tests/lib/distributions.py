"""Which distribution the tables of a test get, unless its SQL or its flags choose one.

By default a database's tables are at home, in one group. A test of work over several groups would
then pass without leaving that group, so such tests run with ``nodedb.distribution = hash``: those of
``HASHED_FOLDERS``, and those that ask for a number of groups. ``pytest --distribution`` overrides
this rule, and the marker ``distribution`` overrides both.
"""

from collections.abc import Sequence
from itertools import pairwise
from typing import NamedTuple

VARIABLE = "nodedb.distribution"
NAMES = ("auto", "home", "hash")
HASHED_FOLDERS = ("cluster", "fault", "histories", "upgrade")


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
        return () if chosen == "auto" else ("--set", f"{VARIABLE}={chosen}")


def choose(folder: str, wanted: str | None) -> DistributionChoice:
    """Return the choice for a test in a folder of ``tests``; ``wanted`` is a marker's or an option's."""
    if wanted is not None:
        return DistributionChoice(wanted, wanted)
    return DistributionChoice("hash" if folder in HASHED_FOLDERS else "auto", "hash")
