"""What a refused node tells its operator.

A node cannot know whether other copies of its rows are left, so it never advises deleting a store.
"""

from typing import Final

KEEP_THE_STORE: Final = "Do not delete this store: it may hold the only copy of its rows"
HOW_TO_UNPIN: Final = (
    "To create a new cluster on purpose, as for a restore, keep the stores that are left, and "
    "remove --cluster-id and the file of --cluster-id-file"
)
# Doctor recognizes a node that has lost its store by these words, with --rejoin and without.
WAITS_TO_REPLACE: Final = "waits to replace"
HAS_ANOTHER_STORE: Final = "is a member with another store"
