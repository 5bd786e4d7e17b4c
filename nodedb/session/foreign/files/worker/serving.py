"""The main loop of a file reader process: it answers the node's requests in order."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

import msgspec

from nodedb.runtime.workers.child import become_child, requests_from, send_answer
from nodedb.session.foreign.files import message as m
from nodedb.session.foreign.files.worker.faults import Unreadable, opened, system_fault

if TYPE_CHECKING:
    from collections.abc import Iterator

_CHUNK_BYTES: Final = 1 << 16
"""The node takes so much apart without letting others run."""


def main() -> None:
    """Serve until the node ends it."""
    descriptor = become_child()
    decoder = msgspec.msgpack.Decoder(m.FileRequest)
    answers: Iterator[m.FileAnswer] = iter(())
    for request in map(decoder.decode, requests_from(descriptor)):
        if isinstance(request, m.EndScan):
            answers = iter(())
            continue
        if not isinstance(request, m.ReadOn):
            answers = _answers(request)
        try:
            answer = next(answers, m.FileEnd())
        except Unreadable as error:
            answer = error.fault
        send_answer(descriptor, msgspec.msgpack.encode(answer))


def _answers(request: m.ReadBytes | m.ReadParquet | m.DescribeFolder) -> Iterator[m.FileAnswer]:
    if isinstance(request, m.ReadBytes):
        yield from _chunks(request.path)
        return
    from nodedb.session.foreign.files.worker import parquet  # noqa: PLC0415  pyarrow loads slowly

    if isinstance(request, m.ReadParquet):
        yield from parquet.read_rows(request)
    else:
        yield parquet.describe_folder(request)


def _chunks(path: str) -> Iterator[m.FileBytes]:
    with opened(path) as file:
        try:
            while data := file.read(_CHUNK_BYTES):
                yield m.FileBytes(data)
        except OSError as error:
            raise system_fault(error, f'could not read from file "{path}"') from None
