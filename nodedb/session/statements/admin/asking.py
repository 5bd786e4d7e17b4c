"""Lets a session at an upstream see its client's node, by asking its gateway.

A function that describes "this node" is marked ``of_clients_node``, and then runs at the gateway.
It gets the gateway's copy of the session, whose role may be out of date, so its caller checks the
privileges. Subjects are a wire format (``nodedb.session.peers.questions``).
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final

from cluster.transport.api import RemoteError, TransportError
from nodedb.session.peers.questions import Question
from sql.errors import CannotConnectNow, FeatureNotSupported, UndefinedObject

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from nodedb.session.context.context import NodeContext, SessionContext
    from sql.types.base import Row

    Answerer = Callable[[NodeContext, Question], Awaitable[list[Row]]]

GATEWAY_SECONDS: Final = 5.0
_ANSWERERS: Final[dict[str, Answerer]] = {}


def answers(subject: str) -> Callable[[Answerer], Answerer]:
    """Register the function that answers other processes' questions about a subject."""

    def register(answerer: Answerer) -> Answerer:
        assert subject not in _ANSWERERS, subject
        _ANSWERERS[subject] = answerer
        return answerer

    return register


async def answer(node: NodeContext, question: Question) -> list[Row]:
    """Answer another process. Raises 0A000 for a subject of a later release."""
    if question.subject not in _ANSWERERS:
        raise FeatureNotSupported(f'this node cannot be asked about "{question.subject}"')
    return await _ANSWERERS[question.subject](node, question)


async def ask_gateway(session: SessionContext, subject: str, *arguments: int | str) -> list[Row]:
    """Ask the gateway of a session at its upstream. Raises 57P03 if it does not answer."""
    gateway, colleagues = session.gateway, session.node.colleagues
    assert gateway is not None
    assert colleagues is not None
    questions, question = colleagues.questions, Question(subject, session.process_id, arguments)
    try:
        return await questions.ask(gateway.node_id, question, GATEWAY_SECONDS, session.interrupts)
    except TransportError as error:
        if isinstance(error, RemoteError) and error.code == UndefinedObject.sqlstate:
            raise UndefinedObject(error.message) from error
        raise CannotConnectNow(
            f"node {gateway.node_id}, which has the client's connection, does not answer",
            detail=f"{error}.",
        ) from error


def of_clients_node(
    subject: str,
) -> Callable[[Callable[..., list[Row]]], Callable[..., Awaitable[list[Row]]]]:
    """Have a function of a session and some numbers or texts run at the session's gateway.

    Its rows may hold only what MessagePack keeps as it is. It may raise 42704.
    """

    def decorate(here: Callable[..., list[Row]]) -> Callable[..., Awaitable[list[Row]]]:
        @answers(subject)
        async def for_upstream(node: NodeContext, question: Question) -> list[Row]:
            session = node.sessions.local.get(question.process_id)
            if session is None:
                raise CannotConnectNow("the session has ended")
            return here(session, *question.arguments)

        async def anywhere(session: SessionContext, *arguments: Any) -> list[Row]:
            if session.gateway is None:
                return here(session, *arguments)
            return await ask_gateway(session, subject, *arguments)

        return anywhere

    return decorate
