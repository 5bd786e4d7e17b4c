"""What a Parquet file says beyond what pyarrow returns, for ``nodedb import`` and ``file_fdw``.

pyarrow returns an INTERVAL as twelve bytes, cannot print an infinite date, and leaves an index of
pandas in the metadata. ``annotations`` finds such columns, and ``times`` writes their values.
A node's own process does not import this package, because pyarrow is large.
"""
