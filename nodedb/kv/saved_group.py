"""A data group's small state, as the engine keeps it."""

import msgspec


class SavedGroup(msgspec.Struct, array_like=True):
    """What a group saves beside its rows with every engine commit."""

    last_timestamp: int
    watermark: int
    vshard_keys: list[int]
    vshard_bytes: list[int]
    clearing: list[bytes]
