"""One application on all nodes: a workload derived from TPC-C, and one as Rails makes it.

``schema``, ``statements``, ``routines``, ``transactions`` and ``conditions`` are TPC-C, and ``rails``
is the other application. ``terminals`` runs the mix through a ``client``, after ``placement`` has
dealt out the tenants. ``round_trips``, ``instructions`` and ``cpu`` measure for ``__main__``.

The tables' columns, the statements and the transactions are those of ``nodedb workload tpcc``. The
first rows and the inputs are not, because the simulation needs a database of a few rows.
"""
