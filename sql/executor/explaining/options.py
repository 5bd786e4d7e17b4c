"""The options of EXPLAIN, as the code that writes a plan needs them."""

from __future__ import annotations

from dataclasses import dataclass

from sql.executor.explaining.extras import Serialization
from sql.versions import Change


@dataclass(frozen=True, slots=True)
class ExplainOptions:
    """EXPLAIN's options; ``planning_us`` is the time that planning took, for SUMMARY."""

    analyze: bool = False
    verbose: bool = False
    costs: bool = True
    timing: bool = True
    buffers: bool = False
    io_timing: bool = False
    """Whether BUFFERS shows times too, as ``track_io_timing`` says."""
    summary: bool = False
    format: str = "text"
    planning_us: int = 0
    generic_plan: bool = False
    plan_kilobytes: int = 0
    """What MEMORY shows, 0 without that option."""
    serialization: Serialization | None = None
    changes: frozenset[Change] = frozenset()
    """Those of the session's version of PostgreSQL."""
