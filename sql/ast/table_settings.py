"""Actions of ALTER TABLE about a table's parents, and about how it and its columns are kept."""

from __future__ import annotations

from typing import Literal

from sql.ast.indexes import StorageOption  # noqa: TC001 (decoded)
from sql.ast.node import Node
from sql.ast.query import QualifiedName  # noqa: TC001 (decoded)


class SetParent(Node, frozen=True):
    """``INHERIT parent`` and ``NO INHERIT parent``."""

    parent: QualifiedName
    is_added: bool


class SetColumnStatistics(Node, frozen=True):
    """``ALTER COLUMN c SET STATISTICS n``; a column of an index may be given by its number."""

    column: str | int
    target: int


class AlterColumnOptions(Node, frozen=True):
    """``ALTER COLUMN c SET STORAGE value | SET COMPRESSION value | SET (..) | RESET (..)``."""

    name: str
    option: Literal["storage", "compression", "set", "reset"]
    value: str = ""
    options: tuple[StorageOption, ...] = ()


class OptionChange(Node, frozen=True):
    """``[ADD | SET] name 'value'`` or ``DROP name`` in the OPTIONS of foreign data."""

    verb: str
    name: str
    value: str = ""


class ChangeForeignOptions(Node, frozen=True):
    """``[ALTER COLUMN c] OPTIONS (change, ...)``."""

    changes: tuple[OptionChange, ...]
    column: str = ""


class ReplicaIdentity(Node, frozen=True):
    """``REPLICA IDENTITY DEFAULT | FULL | NOTHING | USING INDEX index``."""

    kind: str
    index: str = ""


class TableSetting(Node, frozen=True):
    """``SET LOGGED``, ``CLUSTER ON name`` and their like; ``words`` are those before the name."""

    words: str
    name: str = ""
