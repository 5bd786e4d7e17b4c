"""The functions of pgcrypto as SQL declares them."""

from __future__ import annotations

import hashlib
import hmac
import secrets
import uuid
from functools import partial
from typing import TYPE_CHECKING, Any, Final

from sql.catalog.packaging.modules import Module
from sql.errors import (
    SUCCESS,
    ExternalRoutineInvocationException,
    InternalError,
    InvalidParameterValue,
)
from sql.extensions.pgcrypto import armor, ciphers, keys, messages, passwords
from sql.extensions.pgcrypto.options import parse_options
from sql.extensions.pgcrypto.steps import pieces
from sql.functions.programs import IndexSession
from sql.types.catalog import TEXT
from sql.types.io import binary_input

if TYPE_CHECKING:
    from collections.abc import Callable

    from sql.functions.context import ExecutionContext

MODULE: Final = Module("pgcrypto")
RANDOM_BYTES_MAX: Final = 1024
_VOLATILE: Final = "VOLATILE STRICT PARALLEL SAFE"


def _bytes(value: str | bytes) -> bytes:
    return value.encode() if isinstance(value, str) else value


def _hash_named(name: str) -> str:
    """Return the name of a hash that OpenSSL has and whose length is fixed; 22023."""
    try:
        if hashlib.new(name.lower()).digest_size:
            return name.lower()
    except (ValueError, TypeError):
        pass
    raise InvalidParameterValue(f'Cannot use "{name.lower()}": No such hash algorithm')


@MODULE.function("digest(text, text) RETURNS bytea", "digest(bytea, text) RETURNS bytea")
def _digest(data: str | bytes, name: str) -> bytes:
    state = hashlib.new(_hash_named(name))
    for piece in pieces(_bytes(data)):
        state.update(piece)
    return state.digest()


@MODULE.function("hmac(text, text, text) RETURNS bytea", "hmac(bytea, bytea, text) RETURNS bytea")
def _hmac(data: str | bytes, key: str | bytes, name: str) -> bytes:
    state = hmac.new(_bytes(key), digestmod=_hash_named(name))
    for piece in pieces(_bytes(data)):
        state.update(piece)
    return state.digest()


@MODULE.function("gen_random_bytes(int4) RETURNS bytea", options=_VOLATILE, context=True)
def _random_bytes(context: ExecutionContext, count: int) -> bytes:
    if not 1 <= count <= RANDOM_BYTES_MAX:
        raise ExternalRoutineInvocationException("Length not in range")
    return context.drawn(f"{count} bytes", secrets.token_bytes(count))


@MODULE.function("gen_random_uuid() RETURNS uuid", options="VOLATILE PARALLEL SAFE", context=True)
def _random_uuid(context: ExecutionContext) -> bytes:
    return context.drawn("uuid 4", uuid.UUID(bytes=secrets.token_bytes(16), version=4).bytes)


def _is_in_fips_mode() -> bool:
    """OpenSSL refuses MD5 in that mode."""
    try:
        hashlib.new("md5")  # noqa: S324  only a probe
    except ValueError:
        return True
    return False


def _require_own_hashes(context: ExecutionContext) -> None:
    """Raise if the operator allows only OpenSSL's algorithms. No setting concerns an index."""
    session: Any = context.session
    if isinstance(session, IndexSession):
        return
    allowed = session.get_setting("pgcrypto.builtin_crypto_enabled")
    if allowed == "off" or (allowed == "fips" and _is_in_fips_mode()):
        raise InternalError("use of built-in crypto functions is disabled")


@MODULE.function("crypt(text, text) RETURNS text", context=True)
def _crypt(context: ExecutionContext, password: str, salt: str) -> str:
    _require_own_hashes(context)
    return passwords.crypt(password, salt)


@MODULE.function(
    "gen_salt(text) RETURNS text",
    "gen_salt(text, int4) RETURNS text",
    options=_VOLATILE,
    context=True,
)
def _new_salt(context: ExecutionContext, kind: str, rounds: int = 0) -> str:
    _require_own_hashes(context)
    return passwords.new_salt(kind, rounds)


for _name, _work in (("encrypt", ciphers.encrypt), ("decrypt", ciphers.decrypt)):
    MODULE.function(f"{_name}(bytea, bytea, text) RETURNS bytea")(
        lambda data, key, cipher, work=_work: work(data, key, None, cipher)
    )
    MODULE.function(f"{_name}_iv(bytea, bytea, bytea, text) RETURNS bytea")(_work)

MODULE.function("armor(bytea) RETURNS text", "armor(bytea, text[], text[]) RETURNS text")(
    armor.armor
)
MODULE.function("dearmor(text) RETURNS bytea")(armor.dearmor)
MODULE.function("pgp_armor_headers(text, OUT key text, OUT value text) RETURNS SETOF record")(
    armor.headers_of
)
MODULE.function("pgp_key_id(bytea) RETURNS text")(keys.key_id_of)


def _password(text: str) -> bytes:
    if not text:
        raise ExternalRoutineInvocationException("Illegal argument to function")
    return text.encode()


def _encrypt(data: str | bytes, key: str | bytes, options: str = "") -> bytes:
    """Encrypt for a password, which is a text, or for a public key."""
    parsed = parse_options(options)
    recipient = _password(key) if isinstance(key, str) else keys.read_key(key)
    return messages.encrypt(_bytes(data), recipient, parsed, is_text=isinstance(data, str))


def _decrypt(
    context: ExecutionContext, data: bytes, key: str | bytes, *more: str, is_text: bool
) -> str | bytes:
    """Decrypt by a password, or by a secret key, which its own password follows."""
    secret: bytes | keys.PgpKey
    if isinstance(key, str):
        options, secret = parse_options("".join(more)), _password(key)
    else:
        options = parse_options("".join(more[1:]))
        secret = keys.read_key(key, is_secret=True, password=more[0].encode() if more else None)
    content, found = messages.decrypt(data, secret, options, context.memory.check, is_text=is_text)
    for name, expected in options.expectations():
        if expected != found.get(name, 0):
            message = f"unexpected {name}: expected {expected} got {found.get(name, 0)}"
            context.session.notice("NOTICE", SUCCESS, f"pgp_decrypt: {message}")
    return binary_input(TEXT)(content) if is_text else content


def _declare(
    name: str, arguments: str, result: str, optional_count: int, code: Callable[..., object]
) -> None:
    forms = (
        f"pgp_{name}({arguments}{', text' * count}) RETURNS {result}"
        for count in range(optional_count + 1)
    )
    if code is _encrypt:
        MODULE.function(*forms, options=_VOLATILE)(code)
    else:
        MODULE.function(*forms, context=True)(code)


for _suffix, _type in (("", "text"), ("_bytea", "bytea")):
    _decrypt_as = partial(_decrypt, is_text=_type == "text")
    _declare(f"sym_encrypt{_suffix}", f"{_type}, text", "bytea", 1, _encrypt)
    _declare(f"pub_encrypt{_suffix}", f"{_type}, bytea", "bytea", 1, _encrypt)
    _declare(f"sym_decrypt{_suffix}", "bytea, text", _type, 1, _decrypt_as)
    _declare(f"pub_decrypt{_suffix}", "bytea, bytea", _type, 2, _decrypt_as)


with MODULE.update("1.4"):
    MODULE.function("fips_mode() RETURNS bool", options=_VOLATILE)(_is_in_fips_mode)
