"""The calls that differ between operating systems, each with a fallback (ADR 0168).

Only this package names what Linux alone has, such as ``/proc``, ``fdatasync`` or ``prctl``;
``tests/tidy/test_portable.py`` checks that. A module asks whether a call exists, not which system
this is, so the fallbacks also serve a Linux without ``/proc``, and can be tested on Linux.

A fallback may be slower or know less. It never gives up durability, the safety of a lease, or a
check of who is asking. docs/reference/platforms.md lists what users notice.

This file imports nothing, because ``support`` must load on any system.
"""
