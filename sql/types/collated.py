"""Types that stand for texts in a locale's order (ADR 0075).

No column has one. The binder labels a value so where it is sorted or compared, and an index its
key; code that orders by type then orders by the locale.
"""

from __future__ import annotations

from itertools import count
from typing import TYPE_CHECKING, Any, Final

from sql.types.base import Datum, SqlType
from sql.types.catalog import TEXT
from sql.types.compare import compatible, sort_key
from sql.types.locales.icu import BATCH_TEXTS, order_version, sort_keys
from sql.types.locales.names import Locale
from sql.types.methods import ExtensionType, Order, TypeMethods
from sql.types.weak_cache import weak_cache

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Sequence

_label_numbers: Final = count(1)


class CollationKey:
    """A text's key. Under a deterministic collation its own bytes decide between equal ones."""

    __slots__ = ("_fold", "_is_deterministic", "_tag")

    def __init__(self, locale: Locale, fold: Callable[[str], str] | None) -> None:
        """``fold`` takes away what the type itself ignores."""
        self._tag = locale.order
        self._is_deterministic = locale.is_deterministic
        self._fold = fold

    def __call__(self, text: str) -> bytes:
        """Return the key, which is not the beginning of another."""
        if self._fold is not None:
            text = self._fold(text)
        key = sort_keys(self._tag).key(text) + b"\0"
        return key + text.encode() + b"\0" if self._is_deterministic else key

    def prepared(self, texts: Sequence[str | None]) -> Iterator[str | None]:
        """Yield texts, each when the library need not be called for its key."""
        for at in range(0, len(texts), BATCH_TEXTS):
            batch = texts[at : at + BATCH_TEXTS]
            sort_keys(self._tag).prepare(map(self._fold or str, filter(None, batch)))
            yield from batch


class CollatedType(ExtensionType):
    """A type of texts with a locale's order and equality."""

    __slots__ = ()

    def __init__(self, plain: SqlType, order: Order) -> None:
        methods = TypeMethods(str, str, send=str.encode, order=order, category="S", is_text=True)
        super().__init__(plain.oid, f"collated {plain.name}", plain.display_name, methods)


def collated_type(sql_type: SqlType, locale: Locale) -> SqlType:
    """Return the type by which texts, or arrays of them, compare; the same if by code points."""
    if not locale.order or is_collated(sql_type):
        return sql_type
    element = sql_type.element
    plain = (element or sql_type).base
    plain = TEXT if compatible(plain, TEXT) else plain
    made = _of_texts(plain, Locale(locale.order, is_deterministic=locale.is_deterministic))
    return made if element is None or made.array is None else made.array


@weak_cache
def _of_texts(plain: SqlType, locale: Locale) -> SqlType:
    key = CollationKey(locale, sort_key(plain))
    return _with_array(plain, CollatedType(plain, Order(key, key)))


def _with_array(plain: SqlType, made: SqlType) -> SqlType:
    array = plain.array or plain
    made.array = SqlType(
        array.oid, f"_{made.name}", -1, "A", display_name=array.display_name, element=made
    )
    labelled(made)
    labelled(made.array)
    return made


def labelled(made: SqlType) -> SqlType:
    """Count a type among the collated ones."""
    made.label_number = next(_label_numbers)
    return made


def is_collated(sql_type: SqlType) -> bool:
    """Tell whether a type is such a label."""
    return sql_type.label_number > 0


def ordering_of(locale: Locale) -> str:
    """Return what an index stores of its order: tag, equality, version; "" for code points."""
    if not locale.order:
        return ""
    equality = "deterministic" if locale.is_deterministic else "nondeterministic"
    return f"{locale.order} {equality} {order_version(locale.order)}"


def ordering_locale(ordering: str) -> Locale:
    """Return the order and equality of a stored ordering."""
    tag, _, rest = ordering.partition(" ")
    return Locale(tag, is_deterministic=not rest.startswith("nondeterministic"))


def renewed_ordering(ordering: str) -> str:
    """Return a stored ordering with the version that keys are made by now."""
    return ordering_of(ordering_locale(ordering))


@weak_cache
def collated_row(plain: SqlType, fields: tuple[SqlType, ...]) -> SqlType:
    """Return the type by which rows compare whose fields do so by these types."""
    keys = [sort_key(each) for each in fields]

    def key(row: tuple[Datum, ...]) -> tuple[Any, ...]:
        return tuple(
            (1, 0) if value is None else (0, value if own is None else own(value))
            for own, value in zip(keys, row, strict=False)
        )

    return row_label(plain, key)


def row_label(plain: SqlType, key: Callable[[Any], Any]) -> SqlType:
    """Return a new type by which rows compare as their keys do."""

    def in_index(_row: Datum) -> bytes:
        raise AssertionError("rows are labelled in queries only")

    return _with_array(plain, CollatedType(plain, Order(key, in_index)))
