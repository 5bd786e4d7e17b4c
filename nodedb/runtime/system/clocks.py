"""The clock that goes on while the machine sleeps."""

import time
from typing import Final

SINCE_BOOT: Final[int] = getattr(time, "CLOCK_BOOTTIME", time.CLOCK_MONOTONIC)
"""For ``time.clock_gettime``. The CLOCK_MONOTONIC of macOS counts sleep, unlike that of Linux.

``time.monotonic`` would not do on either: on macOS it reads another clock, which stops.
"""
