"""The files that a compiled wheel compiles."""

from pathlib import Path
from typing import Final

_LINES: Final = (Path(__file__).parents[2] / "tools/wheel/compiled.txt").read_text("utf-8")
COMPILED: Final = tuple(line for line in _LINES.splitlines() if line and not line.startswith("#"))
