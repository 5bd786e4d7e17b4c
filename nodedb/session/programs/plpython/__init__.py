"""LANGUAGE plpython3u: functions in Python, run by a process that ends with its statement.

Users' code never runs inside the node, so a crash or an endless loop harms only its statement.
``interpreter`` owns a session's process, and ``call`` sends it one call and serves its ``plpy``
requests meanwhile. ``values`` converts datums in both directions.

Limits and differences: Python functions

* ``SD`` and ``GD`` go from one statement to the next by pickling, entry by entry: data, plans,
  modules and functions do, sockets and locks are left out. So is what exceeds 16 MB in a session,
  or 5 seconds. They stay at the node that ran the function, and a change of leader loses them: use
  them as caches.
* A generator that yields inside ``plpy.subtransaction()`` runs on until it has left that.
* A cursor lasts as long as the call that opened it.
* At most 100 statements run Python at one node at a time (53400). Arguments, a result, or the rows
  of one ``plpy.execute`` may take 256 MB (54000). A cursor amid a function's set counts as such a
  statement.
* The process's memory counts against no limit of the node. What it prints is discarded: use
  ``plpy.notice``.
* A statement may be run again after a conflict or a change of leader, and with it what its function
  does outside the database.
* There are no transforms: ``jsonb`` comes as text.
* Statements that are sent together share one process. A timeout, a cancel request and the node's
  death kill it, and no ``except`` prevents that. If it crashes, the statement fails with 38000.
"""
