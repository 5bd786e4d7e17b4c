"""Load for a running cluster, made by many clients that check what they are answered.

Works against any PostgreSQL: a workload is tables in a schema of its own, operations that clients
draw by chance from a seed, and an invariant. ``run`` drives, ``client`` tells what became of each
transaction, ``record`` counts it; a module per workload knows what must hold.
"""
