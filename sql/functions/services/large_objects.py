"""The functions of large objects. The session does the work.

Source: PostgreSQL docs, "Large Objects".
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, NoReturn

from sql.errors import FeatureNotSupported, InvalidParameterValue, NumericValueOutOfRange
from sql.functions.implementation import implements

if TYPE_CHECKING:
    from sql.functions.context import ExecutionContext

_INV_WRITE: Final = 0x20000
_INV_READ: Final = 0x40000
_INT4_MAX: Final = 0x7FFFFFFF


@implements("lo_creat(int4)", context=True)
async def _create_any(context: ExecutionContext, _mode: int) -> int:
    return await context.session.large_objects.create(0, b"", "lo_creat()")


@implements("lo_create(oid)", context=True)
async def _create(context: ExecutionContext, oid: int) -> int:
    return await context.session.large_objects.create(oid, b"", "lo_create()")


@implements("lo_from_bytea(oid,bytea)", context=True)
async def _from_bytes(context: ExecutionContext, oid: int, data: bytes) -> int:
    return await context.session.large_objects.create(oid, data, "lo_from_bytea()")


@implements("lo_unlink(oid)", context=True)
async def _unlink(context: ExecutionContext, oid: int) -> int:
    await context.session.large_objects.unlink(oid)
    return 1


@implements("lo_get(oid)", context=True)
async def _get(context: ExecutionContext, oid: int) -> bytes:
    return await context.session.large_objects.get(context, oid, 0, -1)


@implements("lo_get(oid,int8,int4)", context=True)
async def _get_part(context: ExecutionContext, oid: int, offset: int, count: int) -> bytes:
    if count < 0:
        raise InvalidParameterValue("requested length cannot be negative")
    return await context.session.large_objects.get(context, oid, offset, count)


@implements("lo_put(oid,int8,bytea)", context=True)
async def _put(context: ExecutionContext, oid: int, offset: int, data: bytes) -> str:
    await context.session.large_objects.put(oid, offset, data)
    return ""


@implements("lo_open(oid,int4)", context=True)
async def _open(context: ExecutionContext, oid: int, mode: int) -> int:
    if not mode & (_INV_READ | _INV_WRITE):
        raise InvalidParameterValue(f"invalid flags for opening a large object: {mode}")
    return await context.session.large_objects.open(context, oid, may_write=bool(mode & _INV_WRITE))


# A coroutine, as all that change something: no fast path begins it and then runs it again.
@implements("lo_close(int4)", context=True)
async def _close(context: ExecutionContext, number: int) -> int:
    context.session.large_objects.close(number)
    return 0


@implements("loread(int4,int4)", context=True)
async def _read(context: ExecutionContext, number: int, count: int) -> bytes:
    return await context.session.large_objects.read(context, number, count)


@implements("lowrite(int4,bytea)", context=True)
async def _write(context: ExecutionContext, number: int, data: bytes) -> int:
    await context.session.large_objects.write(number, data)
    return len(data)


@implements("lo_lseek64(int4,int8,int4)", context=True)
async def _seek64(context: ExecutionContext, number: int, offset: int, whence: int) -> int:
    return await context.session.large_objects.seek(number, offset, whence)


@implements("lo_lseek(int4,int4,int4)", context=True)
async def _seek(context: ExecutionContext, number: int, offset: int, whence: int) -> int:
    return _narrow(await _seek64(context, number, offset, whence), "lo_lseek", number)


@implements("lo_tell64(int4)", context=True)
def _tell64(context: ExecutionContext, number: int) -> int:
    return context.session.large_objects.tell(number)


@implements("lo_tell(int4)", context=True)
def _tell(context: ExecutionContext, number: int) -> int:
    return _narrow(_tell64(context, number), "lo_tell", number)


def _narrow(offset: int, function: str, number: int) -> int:
    if offset > _INT4_MAX:
        raise NumericValueOutOfRange(
            f"{function} result out of range for large-object descriptor {number}"
        )
    return offset


@implements("lo_truncate(int4,int4)", context=True)
async def _truncate(context: ExecutionContext, number: int, size: int) -> int:
    await context.session.large_objects.truncate(number, size, "lo_truncate()")
    return 0


@implements("lo_truncate64(int4,int8)", context=True)
async def _truncate64(context: ExecutionContext, number: int, size: int) -> int:
    await context.session.large_objects.truncate(number, size, "lo_truncate64()")
    return 0


@implements("lo_import(text)", "lo_import(text,oid)", "lo_export(oid,text)")
def _refuse_files(*_arguments: object) -> NoReturn:
    raise FeatureNotSupported(
        "large objects cannot be imported from or exported to files of the server",
        hint="Use your driver's functions, or psql's \\lo_import and \\lo_export.",
    )
