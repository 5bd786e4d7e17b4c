"""Shows on standard error how far an import is: a bar at a terminal, else a line now and then."""

from __future__ import annotations

import sys
from typing import TYPE_CHECKING, Any, Final

from tqdm import tqdm

from nodedb.runtime.clock import SystemClock

if TYPE_CHECKING:
    from collections.abc import Callable

LINE_EVERY_SECONDS: Final = 10.0


class ImportProgress:
    """One stage at a time. Only the main thread calls it."""

    def __init__(self, *, is_quiet: bool) -> None:
        self._is_quiet = is_quiet
        self._clock = SystemClock()
        self._line_at = self._clock.monotonic()
        self._bar: tqdm[Any] | None = None
        self._title, self._total = "", 0
        self._position: Callable[[], int] = int

    def begin(self, title: str, total: int, unit: str, position: Callable[[], int]) -> None:
        """Begin a stage; ``total`` is 0 if nobody knows it."""
        self.close()
        self._title, self._total, self._position = title, total, position
        if not self._is_quiet and sys.stderr.isatty():
            is_large = total > 9999 or not total
            self._bar = tqdm(
                desc=title, total=total or None, unit=unit, unit_scale=is_large, leave=False
            )

    def show(self, rows: int) -> None:
        """Bring the display up to date, once a stage has begun."""
        if not self._title:
            return
        done = min(self._position(), self._total or sys.maxsize)
        if self._bar is not None:
            self._bar.set_postfix_str(f"{rows:,} rows", refresh=False)
            self._bar.update(done - self._bar.n)
        elif not self._is_quiet and self._clock.monotonic() > self._line_at + LINE_EVERY_SECONDS:
            self._line_at = self._clock.monotonic()
            share = f" {100 * done // self._total} %," if self._total else ""
            print(f"{self._title}:{share} {rows:,} rows", file=sys.stderr, flush=True)

    def close(self) -> None:
        """Take the bar off the screen."""
        if self._bar is not None:
            self._bar.close()
            self._bar = None
