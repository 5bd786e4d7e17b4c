"""Who may read a key or a secret. Pure.

As in PostgreSQL: nobody but its owner, except that a file of root's may be read by its group. That
is how Kubernetes and systemd hand secrets to a process that is not root.
"""

import stat


def is_exposed(mode: int, *, owner: int, reader: int) -> bool:
    """Tell whether a file's mode lets in more than that; the others are user ids."""
    is_handed_out = owner == 0 and reader != 0
    of_group = stat.S_IWGRP | stat.S_IXGRP if is_handed_out else stat.S_IRWXG
    return bool(mode & (stat.S_IRWXO | of_group))
