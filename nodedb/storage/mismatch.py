"""The error of a failed checksum. Its base is a class in C, so wheels do not compile it."""

import lmdb


class Mismatch(lmdb.Error):
    """What LMDB has found is not what was stored. Spaces and snapshots raise DamagedValue for it.

    ``is_in_key``: the key fails its check, so it may not be where it belongs.
    """

    def __init__(self, key: bytes, *, is_in_key: bool = False) -> None:
        super().__init__(key[:64].hex())
        self.key = key
        self.is_in_key = is_in_key
