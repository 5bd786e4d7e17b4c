"""One running process: assembled, joined to its cluster, watched over HTTP, and drained.

* ``node`` builds the subsystems in order and stops them. Start reading at ``NodeServer``.
* ``member`` adds what a member of a cluster needs, and ``multiprocess`` runs several members as one
  node.
* ``http`` serves the HTTP port, with ``metrics`` and the web ``console``; ``monitoring`` records
  the process's health.
* ``cron`` runs schedules and automatic backups.
* ``drain``, ``reload`` and ``disk_space`` react to SIGTERM, SIGHUP and a filling disk.
* ``leaf_packer`` makes the leaves of the data file fuller.

Only ``nodedb.cli`` lies above this package. Lower packages that need one of its services declare a
protocol or take a callback, and this package supplies it.
"""
