"""Slow disks, data larger than memory, and the use of space, beside PostgreSQL with fsync.

``__main__`` has the command, and each part has a module that yields ``figures``. ``setup`` starts
the servers and slows their disks, ``containers`` limits their memory, and ``neighbours`` are the
sessions that a part must not disturb.
"""
