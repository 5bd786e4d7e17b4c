"""The records that a process keeps about its own health.

``Vitals`` are its figures at one moment, ``History`` holds a day of samples, ``EventLog`` holds
what has happened, and ``AlertTracker`` knows what needs an operator now. History and events are
rings of fixed size (``ring``), and an alert ends with its cause. ``HealthRecords`` has those of one
process. ``nodedb.server.monitoring`` fills them, and SHOW statements read them.
"""
