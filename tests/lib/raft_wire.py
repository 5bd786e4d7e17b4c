"""One Raft message as ``version:1 | [tag, fields...]``: a batch of one without its array's head."""

from cluster.raft.message import Message, decode_messages, encode_messages

_ARRAY_OF_ONE = b"\x91"


def encode_message(message: Message) -> bytes:
    batch = encode_messages([message])
    assert batch[1:2] == _ARRAY_OF_ONE
    return batch[:1] + batch[2:]


def decode_message(data: bytes) -> Message:
    (message,) = decode_messages(data[:1] + _ARRAY_OF_ONE + data[1:])
    return message
