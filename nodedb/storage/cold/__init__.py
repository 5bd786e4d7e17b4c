"""Fetches the data file's cold pages beside the event loop, many at once (ADR 0169).

LMDB reads through a map, so a page that is not in memory stops the whole process: a *major fault*.
Code that is about to read first names its keys or ranges here. A *walk* of the committed branch
pages finds the pages that they need, threads read the missing ones into the page cache, and the
caller waits for that *fetch* as it would for a lock. Then it reads as usual::

    if engine.pages.may_miss and (fetch := engine.pages_of(name).fetch_keys(keys, interrupts)):
        await fetch.wait()
    values = engine.space(name).get_many(keys)

Invariants:

* A fetch is only a hint. It changes nothing, reports no error and no damage, and always ends. A
  page that it has missed, or that was evicted again, costs a major fault (PROTOCOL rule 187).
* Anything may change during the wait. So a caller fetches before the step that checks leases,
  pending writes and locks, never inside it (rule 188).

``pages`` has the interface, ``walk`` finds pages, ``readers`` reads them, and ``fetch`` is what a
caller waits for. ``faults`` and ``sweep`` find out whether any page is missing at all, so that a
store which is wholly in memory pays for none of this. ``background`` serves the work that goes over
many rows behind the clients.
"""
