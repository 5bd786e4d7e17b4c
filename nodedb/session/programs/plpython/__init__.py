"""LANGUAGE plpython3u: functions in Python, run by a process that ends with its statement.

Users' code never runs inside the node, so a crash or an endless loop harms only its statement.
``interpreter`` owns a session's process, and ``call`` sends it one call and serves its ``plpy``
requests meanwhile. ``values`` converts datums in both directions.
"""

# Nothing that it has called is suspended.
__suspension_class__ = "node"
