"""The code that runs inside a file reader process.

``serving`` answers the node's requests, and ``parquet`` and ``arrow_values`` read Parquet files.
The node must not import these, because they load pyarrow.
"""
