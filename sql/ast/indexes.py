"""What definitions of indexes are made of: keys, storage options, exclusion constraints."""

from __future__ import annotations

from typing import Union

from sql.ast.node import Node, ObjectDdl
from sql.ast.query import Expression, OperatorName, QualifiedName  # noqa: TC001 (decoded)
from sql.span import NO_SPAN, Span

OptionValue = Union[str, int, float, bool, None]


class StorageOption(Node, frozen=True):
    """``name = value`` in WITH (...) or SET (...).

    The value as written, folded, None when absent.
    """

    name: str
    value: OptionValue = None
    span: Span = NO_SPAN


class IndexElement(Node, frozen=True):
    """One key of an index: a column (``ColumnRef`` expression) or an expression, with its order."""

    expression: Expression
    descending: bool = False
    nulls_first: bool | None = None
    collation: tuple[str, ...] = ()
    operator_class: str = ""
    span: Span = NO_SPAN
    class_options: tuple[StorageOption, ...] = ()


class ExclusionConstraint(Node, frozen=True):
    """``EXCLUDE [USING method] (element WITH operator, ...) ... [WHERE (predicate)]``."""

    elements: tuple[IndexElement, ...]
    operators: tuple[OperatorName, ...]
    name: str = ""
    method: str = "btree"
    include: tuple[str, ...] = ()
    options: tuple[StorageOption, ...] = ()
    where: Expression | None = None
    deferrable: bool = False
    initially_deferred: bool = False
    span: Span = NO_SPAN


class AttachIndex(ObjectDdl, frozen=True):
    """``ALTER INDEX [IF EXISTS] name ATTACH PARTITION part``."""

    name: QualifiedName
    part: QualifiedName
    if_exists: bool = False
    span: Span = NO_SPAN

    @property
    def command(self) -> str:
        """The command tag."""
        return "ALTER INDEX"
