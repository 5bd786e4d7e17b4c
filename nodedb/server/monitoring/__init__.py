"""A process observes itself and its cluster, and fills the records of ``nodedb.runtime.health``.

``NodeMonitor`` has the ``ClusterEventRecorder`` look for events each second, and the
``VitalsMeter`` take a sample every ten seconds. ``RingFile`` keeps the records across restarts.
Observing sends no messages: each process records only what it already knows, and a SHOW statement
merges the records of all processes (docs/adr/0089).
"""
