"""uuid-ossp: UUIDs of versions 1, 3, 4 and 5.

Source: PostgreSQL docs, "uuid-ossp"; RFC 4122.
"""

import secrets
import uuid
from typing import Final

from sql.catalog.packaging.modules import Module
from sql.functions.context import ExecutionContext

MODULE: Final = Module("uuid-ossp")
_VOLATILE: Final = "VOLATILE STRICT PARALLEL SAFE"
_LOCAL_MULTICAST: Final = 0x03 << 40
"""The bits of a MAC address that no network card has."""
_CONSTANTS: Final = {
    "uuid_nil": uuid.UUID(int=0),
    "uuid_ns_dns": uuid.NAMESPACE_DNS,
    "uuid_ns_url": uuid.NAMESPACE_URL,
    "uuid_ns_oid": uuid.NAMESPACE_OID,
    "uuid_ns_x500": uuid.NAMESPACE_X500,
}

for _name, _value in _CONSTANTS.items():
    MODULE.function(f"{_name}() RETURNS uuid")(lambda value=_value: value.bytes)


@MODULE.function("uuid_generate_v1() RETURNS uuid", options=_VOLATILE, context=True)
def _by_time_and_address(context: ExecutionContext) -> bytes:
    return context.drawn("uuid 1", uuid.uuid1().bytes)


@MODULE.function("uuid_generate_v1mc() RETURNS uuid", options=_VOLATILE, context=True)
def _by_time(context: ExecutionContext) -> bytes:
    return context.drawn("uuid 1", uuid.uuid1(node=secrets.randbits(48) | _LOCAL_MULTICAST).bytes)


@MODULE.function("uuid_generate_v3(namespace uuid, name text) RETURNS uuid")
def _by_md5(namespace: bytes, name: str) -> bytes:
    return uuid.uuid3(uuid.UUID(bytes=namespace), name).bytes


@MODULE.function("uuid_generate_v4() RETURNS uuid", options=_VOLATILE, context=True)
def _by_chance(context: ExecutionContext) -> bytes:
    return context.drawn("uuid 4", uuid.UUID(bytes=secrets.token_bytes(16), version=4).bytes)


@MODULE.function("uuid_generate_v5(namespace uuid, name text) RETURNS uuid")
def _by_sha1(namespace: bytes, name: str) -> bytes:
    return uuid.uuid5(uuid.UUID(bytes=namespace), name).bytes
