"""Statements that define routines, operators, casts and event triggers. Syntax only."""

from __future__ import annotations

from typing import Literal

ArgumentMode = Literal["in", "out", "inout", "variadic", "table"]
