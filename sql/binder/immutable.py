"""Declares the immutable classes of which binding and planning make thousands."""

from collections.abc import Callable
from dataclasses import dataclass, field
from typing import TypeVar, dataclass_transform

T = TypeVar("T")


@dataclass_transform(frozen_default=True, field_specifiers=(field,))
def immutable(*, eq: bool = True, weakref_slot: bool = False) -> Callable[[type[T]], type[T]]:
    """Make a dataclass that is frozen for mypy only. A frozen one is much dearer to make."""
    return dataclass(slots=True, eq=eq, unsafe_hash=eq, weakref_slot=weakref_slot)
