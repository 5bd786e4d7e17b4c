"""The book: strong table locks, catalog names and advisory locks where all processes coordinate.

The metadata leader keeps it (``global_server``); each process asks there for its sessions
(``client``) and holds others' table locks against them (``proxies``). No I/O:
``nodedb.server.member.global_locks`` wires it.
"""
