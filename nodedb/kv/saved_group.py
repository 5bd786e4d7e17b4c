"""The counters and timestamps of a data group, in the form in which the engine stores them."""

import msgspec


class SavedGroup(msgspec.Struct, array_like=True):
    """What a group saves beside its rows with every engine commit."""

    last_timestamp: int
    watermark: int
    vshard_keys: list[int]
    vshard_bytes: list[int]
    clearing: list[bytes]
