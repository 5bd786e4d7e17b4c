"""Parts of queries, computed at the processes that lead the rows (docs/adr/0144).

``asking`` gives each data group to one process, sends it a ``message.ComputePart``, and keeps the
answers in ``gathered``. There, ``serving`` has a worker compute the part on copies that
``versions`` brings to the statement's snapshot. Closing the stream cancels the part.
"""
