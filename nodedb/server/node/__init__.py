"""Assembles a node from its subsystems, starts it and stops it.

``node.NodeServer`` opens the HTTP port, the store, the engine and the log, joins the cluster if
there is one, replays the groups (``data.NodeData``), and opens the SQL port last. ``bootstrap``
writes the first catalog into an empty store. If a step fails, the node closes what it has opened in
reverse order. A fatal storage error later stops it at once, without acknowledging anything more.
"""
