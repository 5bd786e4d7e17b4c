"""The process's end of its socket: it blocks, for it has nothing else to do."""

from __future__ import annotations

import os
from threading import get_ident
from typing import TYPE_CHECKING, Any, Final

from nodedb.runtime.workers.child import LENGTH
from nodedb.session.programs.plpython.message import PlainMessage, decode, encode
from nodedb.session.programs.plpython.worker.errors import exception_of

if TYPE_CHECKING:
    from collections.abc import Callable


class NodeChannel:
    """Answers the node's requests, also those that come while it waits for an answer itself."""

    def serve(self, descriptor: int, answer: Callable[[PlainMessage], PlainMessage]) -> None:
        """Answer until the process is killed."""
        os.set_inheritable(descriptor, False)  # noqa: FBT003  its argument has no name
        self._reader = os.fdopen(descriptor, "rb")
        self._writer = os.fdopen(descriptor, "wb", closefd=False)
        self._answer = answer
        self._user = os.getpid(), get_ident()
        self._wait()

    def ask(self, *message: object) -> Any:
        """Return the node's answer. Raises SPIError."""
        self._send(message)
        kind, value = self._wait()
        if kind == "failed":
            raise exception_of(value)
        return value

    def _wait(self) -> PlainMessage:
        while True:
            header = self._reader.read(LENGTH.size)
            if not header:
                os._exit(0)
            message = decode(self._reader.read(LENGTH.unpack(header)[0]))
            if message[0] in ("done", "failed"):
                return message
            self._send(self._answer(message))

    def _send(self, message: PlainMessage) -> None:
        if self._user != (os.getpid(), get_ident()):
            raise RuntimeError("plpy can only be used by the thread that runs the function")
        body = encode(message)
        self._writer.write(LENGTH.pack(len(body)) + body)
        self._writer.flush()


NODE: Final = NodeChannel()
