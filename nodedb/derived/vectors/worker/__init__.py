"""The code that runs inside a graph's process. The node must import none of it.

``serving`` answers the node's requests, ``vector_set`` holds the vectors by their rows' keys,
``linked`` maintains the approximate index with faiss, and ``spaces`` computes exact distances.
"""
