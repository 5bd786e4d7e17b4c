"""Counts which of the product's functions the simulated nodes enter."""

import inspect
import sys
from collections.abc import Iterator
from pathlib import Path
from types import CodeType

import nodedb
from tests.simulation.whole.world import ROOT

PACKAGE = Path(nodedb.__file__).parent
PARTS = {
    "forwarding": ("pgwire/forwarding/*.py", "pgwire/home_sessions.py", "**/*forward*.py"),
    "txn": ("txn/**/*.py",),
    "kv": ("kv/**/*.py",),
    "change feed": ("derived/feed/**/*.py",),
    "fills": ("derived/fill/*.py",),
    "repairs": ("**/*repair*.py", "**/rejoin*.py"),
    "subscriptions": ("server/subscriptions/*.py",),
}
_LIST = ROOT / "entered"


def record() -> None:
    """Write each function down at its first call: the process may be killed at any moment."""
    seen, listing, prefix = set(), _LIST.open("a", buffering=1), str(PACKAGE)

    def note(code: CodeType) -> None:
        if id(code) not in seen and code.co_filename.startswith(prefix):
            seen.add(id(code))
            listing.write(f"{code.co_filename}\t{code.co_qualname}\n")

    if (monitoring := getattr(sys, "monitoring", None)) is None:  # Python 3.11, and much slower.
        sys.settrace(lambda frame, *_: note(frame.f_code))
        return
    tool, start = monitoring.COVERAGE_ID, monitoring.events.PY_START
    monitoring.use_tool_id(tool, "entered")
    monitoring.register_callback(tool, start, lambda code, _: note(code) or monitoring.DISABLE)
    monitoring.set_events(tool, start)


def recorded() -> set[tuple[str, str]]:
    lines = _LIST.read_text().splitlines() if _LIST.exists() else ()
    return {tuple(line.split("\t")) for line in lines}


def _functions(code: CodeType) -> Iterator[tuple[str, str]]:
    if code.co_flags & inspect.CO_OPTIMIZED and not code.co_name.startswith(("<", "__annotate")):
        yield code.co_filename, code.co_qualname
    for constant in code.co_consts:
        if isinstance(constant, CodeType):
            yield from _functions(constant)


def _defined(part: str) -> set[tuple[str, str]]:
    paths = {path for pattern in PARTS[part] for path in PACKAGE.glob(pattern)}
    return {f for path in paths for f in _functions(compile(path.read_text(), path, "exec"))}


def describe(entered: set[tuple[str, str]]) -> Iterator[str]:
    for part in PARTS:
        defined = _defined(part)
        count = len(defined & entered)
        yield f"{part}: {count} of {len(defined)} functions, {count / len(defined):.0%}"
