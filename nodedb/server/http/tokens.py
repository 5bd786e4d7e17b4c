"""Makes join tokens for ``POST /cluster/tokens``: signed here, registered in the metadata group."""

from __future__ import annotations

import math
import secrets
from typing import TYPE_CHECKING, Final

from cluster.membership.tokens import create_token, registration
from cluster.metadata.oracle import COUNTER_MASK
from cluster.metadata.outcome import CommandRefused
from cluster.transport.api import TransportError
from nodedb.server.http.services import IssuedToken, TokenRefused
from sql.errors import SqlError

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from cluster.metadata.command import JoinTokenTransition
    from cluster.metadata.outcome import Outcome
    from nodedb.runtime.clock import Clock

SPREAD_SECONDS: Final = 60
"""Equal claims make equal tokens, and a token is for one node: so expiries differ a little, the
more the more have been taken."""
TRIES: Final = 12


class TokenIssuer:
    """One node's issuer; call it like ``IssueToken``.

    ``order`` has a command ordered by the metadata group and returns what became of it, None if
    nobody remembers.
    """

    def __init__(
        self,
        secret: bytes,
        order: Callable[[JoinTokenTransition], Awaitable[Outcome | None]],
        clock: Clock,
    ) -> None:
        self._secret = secret
        self._order = order
        self._clock = clock

    async def __call__(self, for_node: int, seconds: float) -> IssuedToken:
        """Return a token that is registered. Raises TokenRefused."""
        if not self._secret:
            raise TokenRefused("this cluster has no secret (--cluster-secret-file): no tokens")
        reason = ""
        for attempt in range(TRIES):
            now_ms = self._clock.wall_us() // 1000
            spread = secrets.randbelow(SPREAD_SECONDS << attempt)
            expiry = math.ceil(now_ms / 1000 + seconds) + spread
            text = create_token(self._secret, for_node=for_node, expires_at_seconds=expiry)
            outcome = await self._register(text, now_ms)
            if not isinstance(outcome, CommandRefused):
                return IssuedToken(text, for_node, float(expiry))
            reason = outcome.reason
            if outcome.code != "conflict":
                break
        raise TokenRefused(reason)

    async def _register(self, text: str, now_ms: int) -> Outcome | None:
        number = secrets.randbelow(COUNTER_MASK)
        command = registration(text, self._secret, now_ms=now_ms, order_number=number)
        try:
            return await self._order(command)
        except SqlError as error:
            raise TokenRefused(error.message) from error
        except TransportError as error:
            raise TokenRefused(f"the metadata group cannot be reached: {error}") from error
