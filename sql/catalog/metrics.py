"""Which functions are distances that a graph of vectors can order rows by (ADR 0068)."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final, NamedTuple

if TYPE_CHECKING:
    from collections.abc import Callable

    from sql.types.base import Datum


class VectorMetric(NamedTuple):
    """A distance between two values of a type, named as in its operator classes."""

    type: str
    distance: str
    dimensions_of: Callable[[Datum], int]

    @property
    def class_name(self) -> str:
        """The name of the operator classes that serve it."""
        return f"{self.type}_{self.distance}_ops"


METRICS: Final[dict[Callable[..., Any], VectorMetric]] = {}
"""By the function's code; filled when the extension's module is loaded."""
