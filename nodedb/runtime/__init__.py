"""The foundation of the other packages: waiting, preemption, time, settings and child processes.

One thread runs one event loop, and all state of a process is changed on it, so there are no
mutexes. A statement is a coroutine that awaits only ``waiter.Waiter`` objects, and a
``waiter.Runner`` drives it without an asyncio task::

    granted: Waiter[None] = Waiter()
    await interrupts.wait(granted)  # in the statement; a cancel request raises here
    granted.set_result(None)  # elsewhere; the statement resumes in this iteration

``fibers`` lets a statement wait in the middle of an ordinary function, and ``preemption`` uses that
to suspend long computations. Code receives a ``clock.Clock`` and ``timers.Timers`` instead of
asking the system, so that simulations can supply their own. docs/design/event_loop.md explains the
rules. Recurring background work is a ``supervised.SupervisedTask``.

The other modules hold process-wide services: ``memory``, ``file_descriptors``, ``log``,
``tracing``, ``config``, ``certificates``, ``health`` and ``workers``. ``system`` has the calls that
differ between operating systems. This package imports no other package of nodedb.
"""
