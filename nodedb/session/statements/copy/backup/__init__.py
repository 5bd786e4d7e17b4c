"""The server's side of backup and restore, whose data travels in COPY.

``backup`` streams the catalog and all rows as of one timestamp, and ``log_out`` streams the next
segment of the archived log. ``restoring`` and ``restoring_tables`` each serve one request of
``nodedb restore``, and the modules ``restored_*`` adapt rows and indexes to the target cluster. The
server never touches a repository; its client does (``nodedb.backup``).
"""
