"""The code that runs inside the process of Python functions.

``serving`` answers the node's requests, ``function`` compiles and calls a function, and ``plpy`` is
the module that the function sees. The process starts often, so it imports little of the node.
"""
