"""OpenPGP keys of version 4: the one subkey that encrypts, by RSA or Elgamal.

Signatures are not checked, and a primary key is never used, as in PostgreSQL.

Source: RFC 4880 §5.1, §5.5, §12.2, §13.1.
"""

from __future__ import annotations

import hashlib
import secrets
from typing import Final, NamedTuple

from cryptography.hazmat.primitives.asymmetric import rsa
from cryptography.hazmat.primitives.asymmetric.padding import PKCS1v15

from sql.extensions.pgcrypto import packets
from sql.extensions.pgcrypto.algorithms import StringToKey, cipher_of
from sql.extensions.pgcrypto.packets import PacketReader, failure, long_number, read_packets

ANY_KEY: Final = bytes(8)
"""In place of a recipient's id."""
RSA_BITS_MAX: Final = 16384
"""OpenSSL's limit for public keys."""
WRONG_KEY: Final = "Wrong key"
_RSA, _RSA_ENCRYPTING, _RSA_SIGNING, _ELGAMAL, _DSA = 1, 2, 3, 16, 17
_NUMBER_COUNTS: Final = {
    _RSA: (2, 4),
    _RSA_ENCRYPTING: (2, 4),
    _RSA_SIGNING: (2, 4),
    _ELGAMAL: (3, 1),
    _DSA: (4, 1),
}
"""Public ones, and secret ones."""
_PRIMARY: Final = (packets.PUBLIC_KEY, packets.SECRET_KEY)
_SUBKEYS: Final = (packets.PUBLIC_SUBKEY, packets.SECRET_SUBKEY)
_IGNORED: Final = (
    packets.SIGNATURE,
    packets.MARKER,
    packets.TRUST,
    packets.USER_ID,
    packets.USER_ATTRIBUTE,
    packets.COMMENT,
)
_WITH_SHA1, _WITH_SUM = 254, 255
"""How the secret numbers under a password are checked."""
_PADDING_BYTES_MIN: Final = 8
_KEYRING: Final = "Several keys given - pgcrypto does not handle keyring"
_NO_KEY: Final = "No encryption key found"
_CORRUPT_KEY: Final = "Corrupt key packet"


def checksum(data: bytes) -> bytes:
    """Return the sum of bytes that follows a key."""
    return (sum(data) & 0xFFFF).to_bytes(2)


class PgpKey(NamedTuple):
    """RSA has ``n, e`` and ``d, p, q, u``; Elgamal has ``p, g, y`` and ``x``."""

    id: bytes
    algorithm: int
    public: tuple[int, ...]
    secret: tuple[int, ...] = ()

    @property
    def can_encrypt(self) -> bool:
        """Whether it is not for signatures alone."""
        return self.algorithm not in (_RSA_SIGNING, _DSA)

    @property
    def _byte_count(self) -> int:
        return (self.public[0].bit_length() + 7) // 8

    def encrypt(self, message: bytes) -> bytes:
        """Return a session key as the numbers of its packet."""
        padding_bytes = self._byte_count - len(message) - 3
        if padding_bytes < _PADDING_BYTES_MIN:
            raise failure(_CORRUPT_KEY)
        if self.algorithm != _ELGAMAL:
            try:
                key = rsa.RSAPublicNumbers(*self.public[::-1]).public_key()
                return long_number(int.from_bytes(key.encrypt(message, PKCS1v15())))
            except ValueError:
                raise failure(_CORRUPT_KEY) from None
        prime, generator, power = self.public
        padding = bytes(1 + secrets.randbelow(255) for _ in range(padding_bytes))
        padded = int.from_bytes(b"\2" + padding + b"\0" + message)
        # Of full size: short exponents are unsafe with the groups that some programs choose.
        exponent = 1 + secrets.randbelow(prime - 2)
        masked = padded * pow(power, exponent, prime) % prime
        return long_number(pow(generator, exponent, prime)) + long_number(masked)

    def decrypt(self, numbers: PacketReader) -> bytes:
        """Undo ``encrypt``; with a wrong key that may give other bytes instead of an error."""
        first = numbers.long_number()
        try:
            if self.algorithm != _ELGAMAL:
                return self._rsa_key().decrypt(first.to_bytes(self._byte_count), PKCS1v15())
            prime = self.public[0]
            padded = numbers.long_number() * pow(first, -self.secret[0], prime) % prime
        except (ValueError, OverflowError):
            raise failure(WRONG_KEY) from None
        padding, _, message = padded.to_bytes(self._byte_count).lstrip(b"\0").partition(b"\0")
        if padding[:1] != b"\2" or len(padding) <= _PADDING_BYTES_MIN:
            raise failure(WRONG_KEY)
        return message

    def _rsa_key(self) -> rsa.RSAPrivateKey:
        (n, e), (d, p, q, _) = self.public, self.secret
        # The library's own check tests for primes: tens of milliseconds, for each row.
        is_sound = n.bit_length() <= RSA_BITS_MAX and n % 2 and p * q == n and min(p, q) > 2
        if not (is_sound and e * d % (p - 1) == 1 == e * d % (q - 1)):
            raise failure(_CORRUPT_KEY)
        public = rsa.RSAPublicNumbers(e, n)
        numbers = rsa.RSAPrivateNumbers(p, q, d, d % (p - 1), d % (q - 1), pow(q, -1, p), public)
        return numbers.private_key(unsafe_skip_rsa_key_validation=True)


def read_key(data: bytes, *, is_secret: bool = False, password: bytes | None = None) -> PgpKey:
    """Return the subkey for encryption out of an exported key; 39000."""
    found, has_primary = None, False
    for tag, body in read_packets(data):
        if tag in _PRIMARY:
            if has_primary:
                raise failure(_KEYRING)
            has_primary = True
        elif tag in _SUBKEYS:
            if is_secret and tag == packets.PUBLIC_SUBKEY:
                raise failure("Cannot decrypt with public key")
            if not is_secret and tag == packets.SECRET_SUBKEY:
                raise failure("Refusing to encrypt with secret key")
            key = _public_part(body)
            if is_secret:
                key = key._replace(secret=_secret_numbers(body, key.algorithm, password))
            if key.can_encrypt:
                if found is not None:
                    raise failure("Several subkeys not supported")
                found = key
        elif tag not in _IGNORED:
            raise failure("Unexpected packet in key data")
    if found is None:
        raise failure(_NO_KEY)
    return found


def _public_part(body: PacketReader) -> PgpKey:
    if body.number() != 4:
        raise failure("Only V4 key packets are supported")
    body.take(4)  # When it was made.
    algorithm = body.number()
    if algorithm not in _NUMBER_COUNTS:
        raise failure("Unknown public-key encryption algorithm")
    numbers = tuple(body.long_number() for _ in range(_NUMBER_COUNTS[algorithm][0]))
    fingerprint = _sha1(b"\x99" + body.offset.to_bytes(2) + body.data[: body.offset])
    return PgpKey(fingerprint[-8:], algorithm, numbers)


def _secret_numbers(body: PacketReader, algorithm: int, password: bytes | None) -> tuple[int, ...]:
    protection = body.number()
    if protection in (_WITH_SHA1, _WITH_SUM):
        if password is None:
            raise failure("Need password for secret key")
        number, derivation = body.number(), StringToKey.read(body)
        cipher = cipher_of(number)
        initial = body.take(cipher.block_bytes)
        key = derivation.key(password, cipher.key_bytes)
        body = PacketReader(cipher.decrypt(key, body.rest(), initial))
    elif protection:
        raise failure(_CORRUPT_KEY)
    start = body.offset
    numbers = tuple(body.long_number() for _ in range(_NUMBER_COUNTS[algorithm][1]))
    check = (_sha1 if protection == _WITH_SHA1 else checksum)(body.data[start : body.offset])
    if body.rest() != check:
        raise failure() if protection else failure(_CORRUPT_KEY)
    return numbers


def _sha1(data: bytes) -> bytes:
    return hashlib.sha1(data).digest()  # noqa: S324  the format's


def key_id_of(data: bytes) -> str:
    """Return the id of a key's subkey for encryption, or of a message's recipient; 39000."""
    ids: list[bytes] = []
    has_primary = is_symmetric = False
    for tag, body in read_packets(data):
        if tag in (packets.ENCRYPTED, packets.PROTECTED):
            break
        if tag == packets.SYMMETRIC_SESSION_KEY:
            is_symmetric = True
        elif tag == packets.PUBLIC_SESSION_KEY:
            body.take(1)
            ids.append(body.take(len(ANY_KEY)))
        elif tag in _PRIMARY:
            if has_primary:
                raise failure(_KEYRING)
            has_primary = True
        elif tag in _SUBKEYS:
            key = _public_part(body)
            ids += [key.id] * key.can_encrypt
        elif tag not in _IGNORED:
            raise failure()
    if len(ids) > 1:
        raise failure(_KEYRING)
    if ids:
        return "ANYKEY" if ids[0] == ANY_KEY else ids[0].hex().upper()
    if not is_symmetric:
        raise failure(_NO_KEY)
    return "SYMKEY"
