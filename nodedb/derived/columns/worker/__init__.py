"""The code that runs inside a column worker.

``serving`` answers the node's requests, ``arrays`` converts stored rows to Arrow arrays, and
``engine`` keeps them in DuckDB's ``tables``. The node must import none of this, because the
libraries are large.
"""
