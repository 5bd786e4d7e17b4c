"""Superusers who administer a node by their password, as the HTTP port asks (``Logins``)."""

from __future__ import annotations

from typing import TYPE_CHECKING

from nodedb.server.console.sign_in import SignInRefused, TooManyAttempts

if TYPE_CHECKING:
    from collections.abc import Callable

    from nodedb.server.console.sign_in import SignIns


class Superusers:
    """The console's sign-ins, for roles that are superusers."""

    def __init__(
        self,
        sign_ins: SignIns,
        is_superuser: Callable[[str], bool],
        note_failure: Callable[[str, str], None],
    ) -> None:
        """``note_failure`` takes the address and the reason of a failed login."""
        self._sign_ins = sign_ins
        self._is_superuser = is_superuser
        self._note_failure = note_failure

    async def check_password(self, address: str, role: str, password: str) -> str:
        """Return why a client is not a superuser, or "" if it is one."""
        try:
            await self._sign_ins.check_password(address, role, password)
        except (SignInRefused, TooManyAttempts) as error:
            return self._refused(address, str(error))
        return self._judge(role)

    def salt(self, role: str) -> tuple[bytes, int]:
        """Return salt and iterations of a role's password."""
        secret = self._sign_ins.secret(role)
        return secret.salt, secret.iterations

    def check_proof(self, address: str, role: str, proven: bytes, proof: str) -> str:
        """Return why a proof shows no superuser, "" if it does."""
        try:
            self._sign_ins.check_proof(address, role, proven, proof)
        except (SignInRefused, TooManyAttempts) as error:
            return self._refused(address, str(error))
        return self._judge(role)

    def _refused(self, address: str, reason: str) -> str:
        self._note_failure(address, reason)
        return reason

    def _judge(self, role: str) -> str:
        return "" if self._is_superuser(role) else f'role "{role}" is no superuser'
