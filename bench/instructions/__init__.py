"""Counts the machine instructions that each node spends on an operation (ADR 0141).

``__main__`` has the command, ``builds`` the packages of a commit, and ``report`` the tables.
``conductor`` is the program that runs under valgrind: it starts the simulation, in which
``scenario`` runs the ``rows`` through a ``client``. In each node ``boundary`` switches one of the
``counters`` on for the product's code, and off for the simulator's. ``profiles`` reads the counts.
"""
