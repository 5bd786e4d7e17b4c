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
}
_VARIABLES: Final = {
    "columns": "nodedb.columns=always",
    "rows": "nodedb.columns=off",
    "compiled": "nodedb.compiled_plans=always",
}
FORCES: Final = tuple(_AVOIDED)
"""``hash``, ``nested`` and ``index`` are how tables are joined; ``spill`` has operators put what
they hold into temporary files; ``columns`` has workers compute all they can, ``rows`` nothing;
``compiled`` compiles each plan at its first execution."""


def program(force: str) -> tuple[str, ...]:
    """Return the command that is run in place of ``nodedb``; "" forces nothing."""
    return (sys.executable, str(_SHORT)) if force == "spill" else (str(_NODEDB),)


def flags(force: str) -> list[str]:
    """Return the flags of ``nodedb start``."""
    if force in _VARIABLES:
        return ["--set", _VARIABLES[force]]
    methods = _AVOIDED[force] if force else ()
    return [part for name in methods for part in ("--set", f"enable_{name}=off")]
