"""The index methods hnsw and ivfflat. They have no entries: see ``nodedb.derived.vectors``."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from sql.catalog.operator_classes import AccessMethod, OperatorClass, Option
from sql.errors import InvalidParameterValue, ProgramLimitExceeded

if TYPE_CHECKING:
    from collections.abc import Mapping

    from sql.types.base import SqlType

_DIMENSIONS_MAX: Final = {"vector": 2000, "halfvec": 4000, "bit": 64_000}
"""pgvector's, so that a schema that works here works there."""
_DISTANCES: Final = {
    "hnsw": {
        "vector": ("l2", "ip", "cosine", "l1"),
        "halfvec": ("l2", "ip", "cosine", "l1"),
        "sparsevec": ("l2", "ip", "cosine", "l1"),
        "bit": ("hamming", "jaccard"),
    },
    "ivfflat": {
        "vector": ("l2", "ip", "cosine"),
        "halfvec": ("l2", "ip", "cosine"),
        "bit": ("hamming",),
    },
}


def _check_key(method: str, key_type: SqlType, typmod: int) -> None:
    if typmod < 0:
        raise InvalidParameterValue("column does not have dimensions")
    most = _DIMENSIONS_MAX.get(key_type.name, typmod)
    if typmod > most:
        raise ProgramLimitExceeded(
            f"column cannot have more than {most} dimensions for {method} index"
        )


def _check_hnsw(key_type: SqlType, typmod: int, options: Mapping[str, int]) -> None:
    _check_key("hnsw", key_type, typmod)
    if options["ef_construction"] < 2 * options["m"]:
        raise InvalidParameterValue("ef_construction must be greater than or equal to 2 * m")


ACCESS_METHODS: Final = (
    AccessMethod(
        "ivfflat",
        {"lists": Option(100, 1, 32_768)},
        check=lambda key_type, typmod, _options: _check_key("ivfflat", key_type, typmod),
    ),
    AccessMethod(
        "hnsw", {"m": Option(16, 2, 100), "ef_construction": Option(64, 4, 1000)}, check=_check_hnsw
    ),
)
CLASSES: Final = tuple(
    OperatorClass(
        f"{name}_{distance}_ops",
        method,
        name,
        is_default=(method, name, distance) == ("ivfflat", "vector", "l2"),
    )
    for method, types in _DISTANCES.items()
    for name, distances in types.items()
    for distance in distances
)
