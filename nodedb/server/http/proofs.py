"""Challenge-response proofs: a client shows that it knows a secret without sending it.

The node refuses with a challenge, and the command asks again with a proof for it: an HMAC keyed by
the admin token, or SCRAM's proof of a role's password (RFC 5802). What is proven is the request, so
a proof is good for its method, path and body alone, and once.
"""

from __future__ import annotations

import base64
import hashlib
import hmac
import secrets
from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from collections.abc import Callable

PROOF_SCHEME: Final = "Proof"
ROLE_SCHEME: Final = "Scram"
CHALLENGE_SECONDS: Final = 60
ITERATIONS_MIN: Final = 4096
"""Fewer would make it easy to guess a password from a proof: no node asks for them."""
_RANDOM_BYTES: Final = 16


def message(challenge: str, method: str, path: str, body: bytes) -> bytes:
    """Return what is proven."""
    return f"{method} {path}\n{challenge}\n{hashlib.sha256(body).hexdigest()}".encode()


def token_proof(token: str, proven: bytes) -> str:
    """Return the proof that the client knows the admin token."""
    return hmac.digest(token.encode(), proven, "sha256").hex()


def role_proof(password: str, salt: bytes, iterations: int, proven: bytes) -> str:
    """Return the proof that the client knows a password, which SASLprep has been applied to."""
    salted = hashlib.pbkdf2_hmac("sha256", password.encode(), salt, iterations)
    client_key = hmac.digest(salted, b"Client Key", "sha256")
    signature = hmac.digest(hashlib.sha256(client_key).digest(), proven, "sha256")
    return _xor(client_key, signature).hex()


def is_role_proof(given: str, stored_key: bytes, proven: bytes) -> bool:
    """Check a proof against what the node keeps of a password."""
    try:
        proof = bytes.fromhex(given)
    except ValueError:
        return False
    signature = hmac.digest(stored_key, proven, "sha256")
    if len(proof) != len(signature):
        return False
    client_key = _xor(proof, signature)
    return hmac.compare_digest(hashlib.sha256(client_key).digest(), stored_key)


def encode_name(name: str) -> str:
    """Return a role's name as a header can hold it."""
    return base64.b64encode(name.encode()).decode()


def _xor(left: bytes, right: bytes) -> bytes:
    return bytes(one ^ other for one, other in zip(left, right, strict=True))


class Challenges:
    """A node's challenges. Only those are remembered that were answered rightly, until they end."""

    def __init__(self, now: Callable[[], float]) -> None:
        self._now = now
        self._key = secrets.token_bytes(32)
        self._used: dict[str, int] = {}

    def new(self) -> str:
        """Return a challenge."""
        until = int(self._now()) + CHALLENGE_SECONDS
        text = f"{until}.{secrets.token_hex(_RANDOM_BYTES)}"
        return f"{text}.{self._seal(text)}"

    def is_open(self, challenge: str) -> bool:
        """Tell whether a challenge is ours, and neither old nor answered."""
        text, _, seal = challenge.rpartition(".")
        if not hmac.compare_digest(seal.encode(), self._seal(text).encode()):
            return False
        return challenge not in self._used and int(text.partition(".")[0]) >= self._now()

    def spend(self, challenge: str) -> None:
        """Remember that it has been answered."""
        now = self._now()
        self._used = {used: until for used, until in self._used.items() if until >= now}
        self._used[challenge] = int(challenge.partition(".")[0])

    def _seal(self, text: str) -> str:
        return hmac.digest(self._key, text.encode(), "sha256").hex()
