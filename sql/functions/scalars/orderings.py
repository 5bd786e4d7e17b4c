"""What stands behind indexes, min and max, under PostgreSQL's names: btint4cmp, int4larger.

Each follows from the type's ``<``.

Source: PostgreSQL docs, "B-Tree Support Functions".
"""

import operator
from collections.abc import Callable
from typing import Any, Final

from sql.functions.containers.rows import compare_images
from sql.functions.implementation import FUNCTIONS, register
from sql.functions.tables import OPERATOR_ROWS, SIGNATURE_BY_KEY, SIGNATURE_BY_OID

Less = Callable[[Any, Any], bool]


def _or_equal(less: Less) -> Less:
    return lambda a, b: not less(b, a)


def _larger(less: Less) -> Callable[[Any, Any], Any]:
    return lambda a, b: a if less(b, a) else b


def _smaller(less: Less) -> Callable[[Any, Any], Any]:
    return lambda a, b: a if less(a, b) else b


def _compare(less: Less) -> Callable[[Any, Any], int]:
    return lambda a, b: less(b, a) - less(a, b)


_BY_BYTES: Final = frozenset(("bit", "bpchar", "bytea", "char", "inet", "name", "text", "varbit"))
"""PostgreSQL's comparison of these returns by how much bytes differ (see ``support.classes``)."""
_MAKERS: Final = {"larger": _larger, "smaller": _smaller, "cmp": _compare}


def register_orderings() -> None:
    """Register those that have no code of their own, once every type's ``<`` is there."""
    less_by_type: dict[str, Less] = {}
    for row in OPERATOR_ROWS:
        signature = SIGNATURE_BY_OID.get(row.function)
        if row.name != "<" or row.left != row.right or signature is None:
            continue
        found = FUNCTIONS.get(signature.key)
        if found is not None and not found.needs_context and not found.needs_types:
            less_by_type[row.left] = found.function
    for key, signature in SIGNATURE_BY_KEY.items():
        if key in FUNCTIONS or len(signature.arguments) != 2:
            continue
        names = {kind.name for kind in signature.arguments}
        maker = next((m for end, m in _MAKERS.items() if signature.name.endswith(end)), None)
        if maker is None or len(names) != 1:
            continue
        name = names.pop()
        less = less_by_type.get(name)
        if name == "bpchar" and less is not None:
            less = _or_equal(less)  # Of equal ones, which may differ in blanks, the first.
        if less is not None and not (maker is _compare and name in _BY_BYTES):
            register(key, maker(less))


def _compare_bytes(a: bytes, b: bytes) -> int:
    """Compare as C's memcmp does: by how much the first differing byte differs."""
    return next((x - y for x, y in zip(a, b, strict=True) if x != y), 0)


register("uuid_cmp(uuid,uuid)", _compare_bytes)
register("btint2cmp(int2,int2)", operator.sub)
register("btrecordimagecmp(record,record)", compare_images)
