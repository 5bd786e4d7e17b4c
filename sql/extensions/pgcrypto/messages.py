"""OpenPGP messages: a session key for a password or a public key, then the encrypted data.

Shape of the data: ``prefix | [compressed] literal packet | modification detection code``. Nothing
in it is read before that code has been checked, so errors tell nothing about a forged message.

Source: RFC 4880 §5.1, §5.3, §5.6, §5.7, §5.9, §5.13.
"""

from __future__ import annotations

import hashlib
import hmac
import secrets
import zlib
from bisect import bisect_left
from typing import TYPE_CHECKING, Final

from sql.extensions.pgcrypto import algorithms, packets
from sql.extensions.pgcrypto.algorithms import StringToKey, cipher_of, hashed_bytes
from sql.extensions.pgcrypto.keys import ANY_KEY, WRONG_KEY, PgpKey, checksum
from sql.extensions.pgcrypto.packets import PacketReader, failure, packet, read_packets
from sql.extensions.pgcrypto.steps import CHUNK_BYTES, in_pieces, pieces
from sql.functions.context import check_buffer

if TYPE_CHECKING:
    from collections.abc import Callable

    from sql.extensions.pgcrypto.options import PgpOptions

Findings = dict[str, int]
"""What a message was made with, by the names of ``PgpOptions.expectations``."""
_WINDOW_BITS: Final = {1: -zlib.MAX_WBITS, 2: zlib.MAX_WBITS}
"""Of ZIP and ZLIB."""
_BZIP2: Final = 3
_CODE_HEADER: Final = bytes([0xC0 | packets.MODIFICATION_CODE, 20])
_CODE_BYTES: Final = 22
_SESSION_KEY_BYTES_MAX: Final = 32
_USUAL_COUNTS: Final = range(96, 128)
"""Coded; from 65,536 to 253,952 bytes."""
_UNSUPPORTED_COMPRESSION: Final = "Unsupported compression algorithm"
_CORRUPT: Final = "Wrong key or corrupt data"


def encrypt(data: bytes, recipient: bytes | PgpKey, options: PgpOptions, *, is_text: bool) -> bytes:
    """Return a message for a password or a key."""
    cipher = cipher_of(options.cipher_algo)
    key = secrets.token_bytes(cipher.key_bytes)
    if isinstance(recipient, PgpKey):
        numbers = recipient.encrypt(bytes([options.cipher_algo]) + key + checksum(key))
        body = b"\3" + recipient.id + bytes([recipient.algorithm]) + numbers
        head = packet(packets.PUBLIC_SESSION_KEY, body)
    else:
        head, key = _for_password(recipient, key, options)
    prefix = secrets.token_bytes(cipher.block_bytes)
    prefix += prefix[-2:]
    content = _content(data, options, is_text=is_text)
    if options.disable_mdc:
        first = cipher.encrypt(key, prefix)
        return head + packet(packets.ENCRYPTED, first + cipher.encrypt(key, content, first[2:]))
    plain = prefix + content
    return head + packet(packets.PROTECTED, b"\1" + cipher.encrypt(key, plain + _code(plain)))


def _for_password(password: bytes, key: bytes, options: PgpOptions) -> tuple[bytes, bytes]:
    """Return the first packet and the key of the data: the one given, or the password's own."""
    coded_count = secrets.choice(_USUAL_COUNTS)
    if options.s2k_count:
        coded_count = bisect_left(range(256), options.s2k_count, key=hashed_bytes)
    is_salted = options.s2k_mode != algorithms.SIMPLE
    salt = secrets.token_bytes(algorithms.SALT_BYTES * is_salted)
    derivation = StringToKey(options.s2k_mode, options.s2k_digest_algo, salt, coded_count)
    number = (options.sess_key and options.s2k_cipher_algo) or options.cipher_algo
    cipher = cipher_of(number)
    derived = derivation.key(password, cipher.key_bytes)
    body = bytes([4, number]) + derivation.specifier()
    if not options.sess_key:
        return packet(packets.SYMMETRIC_SESSION_KEY, body), derived
    body += cipher.encrypt(derived, bytes([options.cipher_algo]) + key)
    return packet(packets.SYMMETRIC_SESSION_KEY, body), key


def _content(data: bytes, options: PgpOptions, *, is_text: bool) -> bytes:
    kind = b"b" if not is_text else b"u" if options.unicode_mode else b"t"
    if is_text and options.convert_crlf:
        data = data.replace(b"\n", b"\r\n")
    literal = packet(packets.LITERAL, kind + bytes(5) + data)  # No file name, no time.
    if not (options.compress_algo and options.compress_level):
        return literal
    if options.compress_algo not in _WINDOW_BITS:
        raise failure(_UNSUPPORTED_COMPRESSION)
    state = zlib.compressobj(options.compress_level, wbits=_WINDOW_BITS[options.compress_algo])
    packed = in_pieces(state.compress, literal) + state.flush()
    return packet(packets.COMPRESSED, bytes([options.compress_algo]) + packed)


def _code(plain: bytes) -> bytes:
    state = hashlib.sha1()  # noqa: S324  the format's
    for piece in pieces(plain):
        state.update(piece)
    state.update(_CODE_HEADER)
    return _CODE_HEADER + state.digest()


def decrypt(
    message: bytes,
    secret: bytes | PgpKey,
    options: PgpOptions,
    check_memory: Callable[[int], None],
    *,
    is_text: bool,
) -> tuple[bytes, Findings]:
    """Return what a message holds; 39000. ``check_memory`` is told how long that grows."""
    found: Findings = {}
    key = content = None
    for tag, body in read_packets(message):
        if tag == packets.PUBLIC_SESSION_KEY and isinstance(secret, PgpKey):
            key = _public_session_key(body, secret, found) or key
        elif tag == packets.SYMMETRIC_SESSION_KEY and isinstance(secret, bytes):
            key = key or _password_session_key(body, secret, found)
        elif tag in (packets.ENCRYPTED, packets.PROTECTED) and content is None:
            if key is None:
                raise failure(WRONG_KEY if "other recipient" in found else _CORRUPT)
            found["disable_mdc"] = int(tag == packets.ENCRYPTED)
            content = _decrypted(body, key, found)
        elif tag != packets.MARKER:
            raise failure()
    if content is None:
        raise failure()
    tag, body = _only_packet(content)
    if tag == packets.COMPRESSED:
        found["compress_algo"] = body.number()
        tag, body = _only_packet(_unpacked(body.rest(), found["compress_algo"], check_memory))
    if tag != packets.LITERAL:
        raise failure()
    kind = body.take(1)
    body.take(body.number() + 4)  # A file's name and time.
    if is_text and kind not in b"tu":
        raise failure("Not text data")
    found["unicode_mode"] = int(kind == b"u")
    data = body.rest()
    return data.replace(b"\r\n", b"\n") if is_text and options.convert_crlf else data, found


def _public_session_key(body: PacketReader, secret: PgpKey, found: Findings) -> bytes | None:
    """Return the key of the data, None if the packet is for someone else."""
    if body.number() != 3:
        raise failure()
    if body.take(len(ANY_KEY)) not in (ANY_KEY, secret.id):
        found["other recipient"] = 1
        return None
    body.take(1)  # The algorithm, which the key knows.
    plain = secret.decrypt(body)
    key = plain[1:-2]
    if not key or plain[-2:] != checksum(key):
        raise failure(WRONG_KEY)
    if len(key) > _SESSION_KEY_BYTES_MAX:
        raise failure("Session key too big")
    found["cipher_algo"] = plain[0]
    return key


def _password_session_key(body: PacketReader, password: bytes, found: Findings) -> bytes:
    if body.number() != 4:
        raise failure()
    number, derivation = body.number(), StringToKey.read(body)
    cipher = cipher_of(number)
    key = derivation.key(password, cipher.key_bytes)
    found.update(
        cipher_algo=number,
        s2k_cipher_algo=number,
        s2k_mode=derivation.mode,
        s2k_count=hashed_bytes(derivation.coded_count),
        s2k_digest_algo=derivation.digest,
    )
    if body.is_at_end:
        return key
    plain = cipher.decrypt(key, body.rest())
    if len(plain) - 1 != cipher_of(plain[0], _CORRUPT).key_bytes:
        raise failure()
    found.update(cipher_algo=plain[0], use_sess_key=1)
    return plain[1:]


def _decrypted(body: PacketReader, key: bytes, found: Findings) -> bytes:
    """Return the packets inside the encrypted one."""
    cipher = cipher_of(found["cipher_algo"])
    prefix_bytes = cipher.block_bytes + 2
    if found["disable_mdc"]:
        first = body.take(prefix_bytes)
        prefix = cipher.decrypt(key, first)
        if prefix[-4:-2] != prefix[-2:]:
            raise failure()
        return cipher.decrypt(key, body.rest(), first[2:])
    if body.number() != 1:
        raise failure()
    whole = cipher.decrypt(key, body.rest())
    plain = whole[:-_CODE_BYTES]
    if not hmac.compare_digest(whole[-_CODE_BYTES:], _code(plain)):
        raise failure()
    return plain[prefix_bytes:]


def _only_packet(data: bytes) -> tuple[int, PacketReader]:
    inner = read_packets(data)
    first = next(inner, None)
    if first is None or next(inner, None) is not None:
        raise failure()
    return first


def _unpacked(packed: bytes, algorithm: int, check_memory: Callable[[int], None]) -> bytes:
    if not algorithm:
        return packed
    if algorithm not in _WINDOW_BITS:
        raise failure(_UNSUPPORTED_COMPRESSION if algorithm == _BZIP2 else _CORRUPT)
    state = zlib.decompressobj(_WINDOW_BITS[algorithm])
    data = bytearray()
    try:
        for piece in pieces(packed):
            waiting = piece
            while part := state.decompress(waiting, CHUNK_BYTES):
                data += part
                check_buffer(len(data))
                check_memory(len(data))
                waiting = state.unconsumed_tail
    except zlib.error:
        raise failure() from None
    return bytes(data)
