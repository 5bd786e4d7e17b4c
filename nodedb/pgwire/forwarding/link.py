"""The gateway's end of the stream to a forwarded session: it receives frames and detects silence.

While it awaits an answer, the gateway pings the other node now and then. A node that is silent for
``SILENCE_SECONDS_MAX`` counts as lost, whatever the network says. A node that has been deposed
counts as lost much sooner. Time in which the gateway itself was stalled does not count.
"""

from __future__ import annotations

from collections import deque
from typing import TYPE_CHECKING, Final, NamedTuple, Protocol

from nodedb.pgwire.buffers import ClientBuffers, Share
from nodedb.pgwire.forwarding.channel import Channel
from nodedb.pgwire.messages import backend
from nodedb.pgwire.messages.errors import error_fields
from nodedb.session.peers import message as f
from nodedb.session.state import StateSync
from sql.errors import SqlError

if TYPE_CHECKING:
    from collections.abc import Callable

    from nodedb.runtime.timers import Timer
    from nodedb.session.context.context import SessionContext
    from nodedb.session.context.forwarding import Forwarding
    from nodedb.session.prepared_state import ParsedTexts

PING_SECONDS: Final = 0.5
SILENCE_SECONDS_MAX: Final = 4.0
SILENCE_DEPOSED_SECONDS_MAX: Final = 1.0
"""The limit for a node that no longer leads. If it were alive, it would have said so."""


class Frame(NamedTuple):
    """A frame as it came; see ``nodedb.session.peers.message``."""

    kind: int
    header: f.Header | None
    data: bytes


class LinkOwner(Protocol):
    """The receiver of a link's frames."""

    def on_link(self, link: ForwardingLink) -> None:
        """Learn that a frame has come, that sending may go on, or that the link is over."""


class ForwardingLink:
    """The stream to one forwarded session. Its owner reads ``inbox`` when it is notified."""

    def __init__(
        self,
        owner: LinkOwner,
        forwarding: Forwarding,
        session: SessionContext,
        address: str,
        buffers: ClientBuffers,
        epoch: int,
        is_doubted: Callable[[], bool],
    ) -> None:
        """Prepare the stream. ``epoch`` is that of this process.

        The owner says when the other node ``is_doubted``, and so may be silent only briefly.
        """
        self.address = address
        self.node_id = 0
        """Of the upstream."""
        self.epoch = epoch
        self._is_doubted = is_doubted
        self.sync = StateSync(session)
        self.inbox: deque[Frame] = deque()
        self.is_finished = False
        """The forwarded session has ended in order, so the client's session is over."""
        self.broken_by = ""
        """Why the stream broke, once it did."""
        self.batch_number = 0
        """The number of the last batch that was sent."""
        self._ended_number = 0
        self._effect_number = -1
        self._sequence_values = session.sequence_values
        self.is_on_hold = False
        self.is_relied_on = False
        """The session has advisory locks there, so silence counts between batches."""
        self.is_repeating = False
        """It runs a journal, so it must neither log nor have effects a second time."""
        self.has_served = False
        """The upstream has begun that run."""
        self._is_checked = False
        self.may_refuse_answer = True
        """True if the batch leaves nothing behind, so an error here may replace its answer."""
        self.on_news: Callable[[f.Header | None, bytes], None] = lambda _header, _data: None
        """Takes the LOG frames, which are no part of an answer."""
        self._owner: LinkOwner | None = owner
        self._timers = forwarding.timers
        self._timer: Timer | None = None
        self._is_paused = False
        # Since the timer looked last; and how often in a row it heard nothing.
        self._has_heard = True
        self._silent_count = 0
        self._is_watched = False
        # The beginning of what the client gets once it is whole.
        self._parts: list[bytes] = []
        self._held = Share(buffers)
        # It was too long for what clients may have this node hold: the rest is dropped.
        self._is_refused = False
        # Or it could not be refused: the client gets it in parts, and the upstream holds the rest.
        self._is_passing_parts = False
        self._is_answering = False
        self._channel = Channel(
            self, forwarding.open(address, session.client, self.sync.export_all(), epoch)
        )

    def start(self) -> None:
        """Open the stream."""
        self._channel.start()

    @property
    def is_over(self) -> bool:
        """Tell whether nothing more comes."""
        return self.is_finished or bool(self.broken_by)

    @property
    def has_opened(self) -> bool:
        """Tell whether the upstream may have got anything."""
        return self._channel.has_opened

    @property
    def may_send(self) -> bool:
        """Tell whether more data may be sent now."""
        return not self.is_on_hold and not self._channel.is_full

    @property
    def has_effects(self) -> bool:
        """Tell whether the last batch may have had an effect outside its transaction."""
        return self._effect_number == self.batch_number

    def take_state(self, end: f.BatchEnd, parsed: ParsedTexts) -> None:
        """Take over the state that a batch has left."""
        self._ended_number = end.number or self._ended_number
        if end.state is not None:
            self.sync.take(end.state, parsed)

    def send(self, kind: int, header: f.Header | None, data: bytes = b"") -> None:
        """Send a frame, or as many as the data take."""
        for frame in f.frames(kind, header, data):
            self._channel.send(frame)

    def end_input(self) -> None:
        """Tell that the client sends no more; what it has sent is still answered."""
        self._channel.finish_sending()

    def pause(self) -> None:
        """Let what comes wait in the stream."""
        self._is_paused = True
        self._channel.pause()

    def resume(self) -> None:
        """Take what comes again."""
        if self._is_paused:
            self._is_paused = False
            self._has_heard = True
            self._channel.resume()

    def begin_watch(self) -> None:
        """Await an answer: from now on silence is suspicious."""
        self._silent_count = 0
        self._has_heard = self._is_watched = self._is_answering = True
        if self._timer is None:
            self._timer = self._timers.later(PING_SECONDS, self._look)

    def check(self) -> None:
        """Give the upstream up unless it soon shows that it lives, also between batches."""
        if self._timer is None:
            self._silent_count, self._has_heard = 0, True
        if not self._is_checked:
            self._is_checked = True
            if self._timer is None:
                self._look()

    def end_watch(self) -> None:
        """Await nothing; the timer finds out by itself, for most answers come long before it."""
        self._is_watched = False

    def close(self) -> None:
        """Close the stream. The forwarded session then rolls back what is open."""
        if self._ended_number != self.batch_number:
            self._sequence_values.drop_all_cached()
        self.sync.close()
        self._owner = None
        self._is_doubted = bool  # It refers to the owner.
        self._held.release()
        if self._timer is not None:
            self._timer.cancel()
            self._timer = None
        self._channel.abort(self.broken_by or f.GIVEN_UP)

    def _look(self) -> None:
        self._timer = None
        if self.is_over or not (self._is_watched or self.is_relied_on or self._is_checked):
            return
        # While reading is paused, silence means nothing.
        is_silent = not self._has_heard and not self._is_paused
        self._silent_count = self._silent_count + 1 if is_silent else 0
        is_doubted = self._is_checked or (self._is_watched and self._is_doubted())
        limit = SILENCE_DEPOSED_SECONDS_MAX if is_doubted else SILENCE_SECONDS_MAX
        if self._silent_count * PING_SECONDS >= limit:
            self._channel.abort("no answer")
            self.on_broken("the leader does not answer")
            return
        self._has_heard = False
        self._timer = self._timers.later(PING_SECONDS, self._look)
        self._channel.send(f.PING_FRAME)

    # nodedb.pgwire.forwarding.channel.ChannelOwner

    def on_chunk(self, chunk: bytes) -> None:
        """Take a frame."""
        self._has_heard = True
        try:
            frame = Frame(*f.decode_frame(chunk))
        except f.BadFrame as error:
            self._channel.abort(str(error))
            self.on_broken(str(error))
            return
        if frame.kind == f.PONG:
            self._is_checked = False  # It has broken the silence, which is all that it is for.
        elif self.is_repeating and frame.kind in (f.EFFECT, f.LOG):
            if frame.kind == f.EFFECT:
                self._channel.abort("the block has taken another course")
                self.broken_by = "the block has taken another course"
        elif frame.kind in (f.HOLD, f.GO):
            self.is_on_hold = frame.kind == f.HOLD
        elif frame.kind == f.EFFECT:
            self._effect_number = self.batch_number
            self._channel.send(f.EFFECT_FRAME)
            return
        elif frame.kind == f.DISMISS:
            self.broken_by = "the upstream drains"
            self._channel.abort(self.broken_by)
        elif frame.kind == f.LOG:
            self.on_news(frame.header, frame.data)
            return
        elif frame.kind == f.PART:
            if not self._is_refused:
                self._hold(frame.data)
            return
        elif self._is_refused and frame.kind in (f.DATA, f.END):
            if frame.kind == f.END:
                self._is_refused = self._is_answering = False
                self.inbox.append(frame._replace(data=b""))
        else:
            if self._parts:
                frame = frame._replace(data=b"".join((*self._parts, frame.data)))
                self._parts.clear()
                self._held.release()
            self._is_passing_parts = False
            if frame.kind == f.END:
                self._is_answering = False
            self.inbox.append(frame)
        self._tell()

    def _hold(self, part: bytes) -> None:
        """Buffer the start of an answer. Without room, fail the statement or pass the parts on."""
        self._parts.append(part)
        if not self._is_passing_parts:
            try:
                (self._held.take if self._is_answering else self._held.note)(len(part))
            except SqlError as error:
                if self.may_refuse_answer:
                    self._refuse(error)
                    return
                self._is_passing_parts = True
            else:
                return
        # In one piece, because the client buffers count only the write that fills the socket.
        self.inbox.append(Frame(f.PART, None, b"".join(self._parts)))
        self._parts.clear()
        self._held.release()
        self._tell()

    def _refuse(self, error: SqlError) -> None:
        self._parts.clear()
        self._held.release()
        self._is_refused = True
        answer = bytearray()
        backend.error_response(answer, error_fields(error))
        self.inbox.append(Frame(f.DATA, None, bytes(answer)))
        self.send(f.CANCEL, f.Cancel(error.message))
        self._tell()

    def on_finished(self) -> None:
        """Note that the forwarded session has ended."""
        self.is_finished = True
        self._tell()

    def on_broken(self, reason: str) -> None:
        """Note that the forwarded session is lost."""
        if self.is_finished:
            return
        self.broken_by = reason or "the connection is lost"
        self._tell()

    def on_room(self) -> None:
        """Go on sending."""
        self._tell()

    def _tell(self) -> None:
        if self._owner is not None:
            self._owner.on_link(self)
