"""Base types of extensions: each brings the functions that built-in types have in tables.

Source: PostgreSQL docs, "User-Defined Types".
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Literal, NamedTuple

from sql.types.base import Datum, SqlType

if TYPE_CHECKING:
    from collections.abc import Callable


class Order(NamedTuple):
    """How values sort. Both functions must agree, also on which values are equal."""

    sort_key: Callable[[Datum], Any] | None
    """Ordered and hashable; None if datums are so themselves."""
    key_bytes: Callable[[Datum], bytes]
    """For indexes, so a format on disk. No result is the beginning of another."""
    is_terminated: bool = False
    """A key is its ``sort_key``, encoded as a text is."""


class Modifier(NamedTuple):
    """The numbers and words behind a type's name."""

    encode: Callable[[tuple[int | str, ...]], int]
    show: Callable[[int], str]
    """With its parentheses."""
    apply: Callable[[Datum, int], Datum]
    """Fits a value to it, or raises."""


class Storage(NamedTuple):
    """Between a datum and what MessagePack holds of it, which gives tuples back as lists."""

    to_stored: Callable[[Datum], Any]
    from_stored: Callable[[Any], Datum]


class KeySubscripts(NamedTuple):
    """``value[key]``, where key and element are texts. NULLs are given too, but to ``get``."""

    get: Callable[[Datum, str], str | None]
    put: Callable[[Datum | None, str | None, str | None], Datum]
    """Takes the value, the element and the key."""


class TypeMethods(NamedTuple):
    """All that makes a base type. Its datums are immutable, hashable and can be pickled."""

    read: Callable[[str], Datum]
    write: Callable[[Datum], str]
    receive: Callable[[bytes], Datum] | None = None
    send: Callable[[Datum], bytes] | None = None
    order: Order | None = None
    modifier: Modifier | None = None
    storage: Storage | None = None
    """None for datums that are ``str``, ``bytes`` or numbers."""
    category: str = "U"
    subscripts: KeySubscripts | None = None
    is_text: bool = False
    """Whether its datums are those of text, so that casts need no function."""
    texts: Literal["", "versioned", "counted"] = ""
    """Where its binary form has texts in the client's encoding: all behind a byte of a version,
    or each with its length behind a count."""
    prefix: str = ""
    """What the names of its input and output functions begin with, if not ``name_``."""
    write_floats: Callable[[Callable[[float], str]], Callable[[Datum], str]] | None = None
    """Makes ``write`` from the writer of float8, for texts that follow extra_float_digits."""
    length: int = -1
    """Its size in bytes as clients and pg_type are told; -1 if that varies."""
    read_weakly: Callable[[str], Datum] | None = None
    """Takes the place of ``read`` while isn.weak is on."""
    delimiter: str = ","
    """Between the elements of its arrays."""


class ExtensionType(SqlType):
    """A base type that CREATE EXTENSION has made; each database has its own."""

    __slots__ = ("methods",)

    def __init__(self, oid: int, name: str, display_name: str, methods: TypeMethods) -> None:
        super().__init__(oid, name, methods.length, methods.category, display_name=display_name)
        self.methods = methods
        self.delimiter = methods.delimiter

    def made_of(self) -> tuple[object, ...]:
        """Return its methods."""
        return (self.methods,)


def bytes_key(data: bytes) -> bytes:
    """Return bytes for ``Order.key_bytes`` that compare as ``data`` does."""
    return data.replace(b"\0", b"\0\xff") + b"\0\x01"


def is_text_like(sql_type: SqlType) -> bool:
    """Tell whether a type is an extension's that has the datums of text."""
    return isinstance(sql_type, ExtensionType) and sql_type.methods.is_text
