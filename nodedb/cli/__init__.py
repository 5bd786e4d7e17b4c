"""The ``nodedb`` command: it starts a node, and holds the clients that operators use.

``main`` builds the parser and dispatches to one module or package for each command: ``sql``,
``node``, ``cert``, ``backup``, ``importer``, ``doctor``, ``workload`` and others. A command finds
its node by ``address``, and talks to it through ``sql_client`` or ``http_client``.

A command fails by raising ``failure.CommandFailed``, which prints one sentence and exits with
status 1. Text from a server passes through ``visible`` on its way to a terminal.
docs/reference/commands.md is generated from the parsers by ``tools/make_reference.py``.
"""
