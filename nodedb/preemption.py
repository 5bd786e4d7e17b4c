"""Nobody waits for a call that takes long: a timer looks at what is running, and suspends it.

``Session.checkpoint`` lets others run between batches of rows. One call can take minutes, though: a
regular expression that goes back and forth, a function over a value of many megabytes. So a signal
comes for every ``TICK_SECONDS`` of processor time, and its handler looks at the functions that are
running, the innermost first:

* Only ``sql`` computing a value, called by a session that may wait: its statement is suspended
  there (``nodedb.fibers``) as at a checkpoint, and may also end there, cancelled or out of time.
* The same, called where nothing may happen in between: ``sql.functions.long_calls.TakesLong``
  ends it, and its caller does without, or goes another way.
* Anything else runs on: it works on what sessions share.

So nothing is paid by statements that are quick. C code that never looks for signals (arithmetic on
long numbers, copies of long texts) is not interrupted; it takes at most seconds.
"""

from __future__ import annotations

import atexit
import signal
from inspect import CO_ASYNC_GENERATOR, CO_COROUTINE
from pathlib import Path
from typing import TYPE_CHECKING, Final

from greenlet import getcurrent

from nodedb.fibers import Fiber
from sql.functions.long_calls import GIVING_UP, SUSPENDABLE, TakesLong

if TYPE_CHECKING:
    from types import FrameType

TICK_SECONDS: Final = 0.01
_ROOT: Final = Path(__file__).parent.parent
_OUTSIDE, _SQL, _VALUES, _PROGRAMS, _SESSION, _NODE = range(6)
_SESSION_FOLDERS: Final = (
    "session",
    "statements",
    "copy",
    "views",
    "transaction_control",
    "admin",
    "ddl",
    "execution",
    "context",
    "variables",
)
"""Their coroutines work for one session, and may wait wherever they call ``sql``."""
_FOLDERS: Final = (
    (str(_ROOT / "sql" / "functions") + "/", _VALUES),
    (str(_ROOT / "sql" / "types") + "/", _VALUES),
    (str(_ROOT / "sql") + "/", _SQL),
    (str(_ROOT / "nodedb" / "programs") + "/", _PROGRAMS),
    *((str(_ROOT / "nodedb" / name) + "/", _SESSION) for name in _SESSION_FOLDERS),
    (str(_ROOT / "nodedb") + "/", _NODE),
    (str(_ROOT / "cluster") + "/", _NODE),
)
_ASYNCHRONOUS: Final = CO_COROUTINE | CO_ASYNC_GENERATOR


class _Watch:
    """What the handler knows from one tick to the next."""

    def __init__(self) -> None:
        self._kinds: dict[str, int] = {"<plan>": _VALUES}
        """By file; compiled expressions have that name (``sql.planner.codegen``)."""
        self._seen = 0
        self._ticks = 0

    def on_tick(self, _signal: int, frame: FrameType | None) -> None:
        """Suspend or end what is running if it is only a value's computation."""
        is_value = False
        while frame is not None:
            code = frame.f_code
            if code in GIVING_UP:
                if is_value and self._has_had(frame, GIVING_UP[code]):
                    raise TakesLong
                return
            kind = self._kinds.get(code.co_filename)
            if kind is None:
                kind = self._kinds[code.co_filename] = _kind_of(code.co_filename)
            if kind == _VALUES:
                is_value = True
            elif kind == _PROGRAMS and not code.co_flags & _ASYNCHRONOUS:
                # Its own work is not interrupted; what it has called may be if its caller may.
                if not is_value:
                    return
            elif kind >= _PROGRAMS:
                is_suspendable = code in SUSPENDABLE
                may_wait = kind != _NODE and code.co_flags & _ASYNCHRONOUS
                if is_value and (may_wait or is_suspendable):
                    fiber = getcurrent()
                    if isinstance(fiber, Fiber) and fiber.has_begun(frame):
                        fiber.pause()
                        return
                if not is_suspendable:
                    return
            frame = frame.f_back

    def _has_had(self, frame: FrameType, ticks: int) -> bool:
        """Tell whether a call has been running for so many ticks."""
        if self._seen != id(frame):
            self._seen, self._ticks = id(frame), 0
        self._ticks += 1
        return self._ticks >= ticks


def _kind_of(filename: str) -> int:
    return next((kind for folder, kind in _FOLDERS if filename.startswith(folder)), _OUTSIDE)


def start() -> None:
    """Begin to look; in the main thread, once per process."""
    signal.signal(signal.SIGVTALRM, _Watch().on_tick)
    signal.siginterrupt(signal.SIGVTALRM, False)  # noqa: FBT003  its second argument has no name
    signal.setitimer(signal.ITIMER_VIRTUAL, TICK_SECONDS, TICK_SECONDS)
    # The interpreter's end takes the handler away first, and the signal would end the process.
    atexit.register(stop)


def stop() -> None:
    """Look no more."""
    signal.setitimer(signal.ITIMER_VIRTUAL, 0)
