"""COPY in its text, CSV and binary formats, and the backup streams that travel in it.

``copying`` runs the statement: rows come in through the table's INSERT plan, and go out through a
SELECT plan. On the way in, ``copy_format`` or ``copy_binary`` splits the data into fields,
``copy_fields`` converts these to datums, and ``copy_rows`` stores them a chunk at a time. The
format modules do no I/O.
"""
