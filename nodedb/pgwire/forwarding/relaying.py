"""Relays bytes between a client and its forwarded session, with backpressure in both directions."""

from __future__ import annotations

from hashlib import blake2b
from typing import TYPE_CHECKING, Final

from nodedb.pgwire.forwarding.batch import ClientBatch, is_terminate
from nodedb.pgwire.messages.errors import ConnectionLost
from nodedb.pgwire.messages.templates import SYNC
from nodedb.session.peers import message as f

if TYPE_CHECKING:
    from nodedb.pgwire.forwarding.link import ForwardingLink
    from nodedb.pgwire.wire import ClientWire

SEND_BYTES: Final = 64 * 1024
"""Messages are combined up to this size, because a frame for each would be costly."""


async def give_way(wire: ClientWire, link: ForwardingLink) -> None:
    """Send what there is; while the client does not take it, take nothing more either."""
    wire.flush()
    if wire.backpressure.is_on:
        link.pause()
        try:
            await wire.give_way()
        finally:
            link.resume()


async def pass_on(wire: ClientWire, link: ForwardingLink, batch: ClientBatch) -> f.Header | None:
    """Give the client what has come, up to the next frame that has a header; return that header."""
    while link.inbox:
        kind, header, data = link.inbox.popleft()
        batch.relayed_bytes += len(data)
        wire.out += data
        if kind == f.PART:
            batch.is_amid_message = True
            if wire.guard is not None:
                wire.guard.has_seen_parts = True
        elif batch.is_amid_message:
            wire.flush()  # Before the batch's end can arm a guard, which might drop the rest.
            batch.is_amid_message = False
        if data:
            batch.relayed_digest = batch.relayed_digest or blake2b()
            batch.relayed_digest.update(data)
        if header is not None:
            return header
        if kind == f.COPY_IN:
            batch.is_copying = batch.is_simple or not batch.is_cut  # Else its rows have left.
        elif kind == f.SKIP:
            batch.skip_to_sync()
        elif kind == f.TURN:
            batch.note_turn()
        if len(wire.out) >= wire.settings.output_bytes_flush:
            await give_way(wire, link)
    if wire.out:
        await give_way(wire, link)
    return None


def send_more(wire: ClientWire, link: ForwardingLink, batch: ClientBatch) -> bool:
    """Send what else of the batch has come; False when that is nothing, or must wait."""
    if not batch.wants_more or not link.may_send:
        return False
    parts = take_messages(wire, batch)
    if parts:
        link.send(f.DATA, None, b"".join(parts))
    elif not wire.is_eof:
        wire.resume_input(is_needed=True)
    elif not batch.is_ended:
        batch.is_ended = True
        link.end_input()
    return bool(parts)


def take_messages(wire: ClientWire, batch: ClientBatch) -> list[bytes]:
    """Take messages of the batch as far as they have come."""
    parts: list[bytes] = []
    size = 0
    while batch.wants_more and size < SEND_BYTES:
        raw = wire.decoder.take_raw()
        if raw is None:
            break
        if is_terminate(raw):
            raise ConnectionLost("terminated")
        batch.add(raw)
        parts.append(raw)
        size += len(raw)
        if batch.watch is not None and batch.watch.is_end(raw, batch.named):
            if batch.is_closed:
                break
            size = 0  # Its end must leave with it.
            if not wire.decoder.follows(SYNC):
                parts.append(batch.cut())
    wire.resume_input()
    return parts
