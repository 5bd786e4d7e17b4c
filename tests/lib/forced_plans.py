"""Nodes that run statements otherwise than the planner would: no answer may depend on it."""

import sys
from pathlib import Path
from typing import Final

_SHORT: Final = Path(__file__).with_name("short_node.py")
_NODEDB: Final = Path(sys.executable).with_name("nodedb")
_AVOIDED: Final = {
    "hash": ("nestloop", "sort"),
    "nested": ("hashjoin", "indexscan", "indexonlyscan", "bitmapscan"),
    "index": ("hashjoin", "seqscan", "sort"),
    "no-index": ("indexscan", "indexonlyscan", "bitmapscan"),
    "spill": (),
    "columns": (),
    "rows": (),
    "compiled": (),
    "plain": (),
    "eager": (),
}
_VARIABLES: Final = {
    "columns": "nodedb.columns=always",
    "rows": "nodedb.columns=off",
    "compiled": "nodedb.compiled_plans=always",
    "plain": "nodedb.strategies=plain",
    "eager": "nodedb.strategies=eager",
}
FORCES: Final = tuple(_AVOIDED)
"""``hash``, ``nested`` and ``index`` are how tables are joined; ``spill`` has operators put what
they hold into temporary files; ``columns`` has workers compute all they can, ``rows`` nothing;
``compiled`` compiles each plan at its first execution; ``plain`` and ``eager`` are ADR 0188's."""
SEARCHED_FORCES: Final = tuple(each for each in FORCES if each not in ("plain", "eager"))
"""Those two have a fuzzer of their own, ``tests.fuzz.strategies``."""


def program(force: str) -> tuple[str, ...]:
    """Return the command that is run in place of ``nodedb``; "" forces nothing."""
    return (sys.executable, str(_SHORT)) if force == "spill" else (str(_NODEDB),)


def flags(force: str) -> list[str]:
    """Return the flags of ``nodedb start``."""
    if force in _VARIABLES:
        return ["--set", _VARIABLES[force]]
    methods = _AVOIDED[force] if force else ()
    return [part for name in methods for part in ("--set", f"enable_{name}=off")]
