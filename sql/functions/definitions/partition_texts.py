"""Keys and bounds of partitions as SQL text."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from sql.ast.deparse_names import quote_literal
from sql.functions.definitions.partition_constraints import partition_parent
from sql.functions.definitions.stored_text import tree_text, with_names
from sql.functions.naming.reg import RegResolver
from sql.functions.partition_bounds import bound_value, bounds_of
from sql.types.catalog import BOOL, INT4, NUMERIC
from sql.types.io import FormatContext, text_output

if TYPE_CHECKING:
    from sql.ast.query import ColumnRef
    from sql.catalog.catalog import Catalog
    from sql.catalog.descriptors.partitions import PartitionEntry, RangeEnd
    from sql.functions.context import ExecutionContext
    from sql.functions.partition_bounds import Bounds, PartitionKey
    from sql.types.base import SqlType

INFINITE_WORDS: Final = {-1: "MINVALUE", 1: "MAXVALUE"}
_REFERENCE: Final = "{PARTITIONBOUNDSPEC :relid "


def key_name(catalog: Catalog, key: PartitionKey) -> str:
    """Return a key as messages name it."""
    if key.position >= 0:
        column: ColumnRef = key.expression  # type: ignore[assignment]  # it has a position
        return column.parts[0]
    return with_names(catalog, tree_text(key.expression))


def bound_reference(table_id: int) -> str:
    """Return pg_class.relpartbound, which only names the partition: its parent has the bound."""
    return f"{_REFERENCE}{table_id}}}"


def referenced_bound(context: ExecutionContext, tree: str) -> str | None:
    """Return the bound that a pg_node_tree stands for, "" if it is gone; None for another tree."""
    if not tree.startswith(_REFERENCE):
        return None
    catalog = context.catalog
    table = catalog.snapshot.table(int(tree[len(_REFERENCE) : -1]))
    parent = table and partition_parent(catalog, table)
    if table is None or parent is None:
        return ""
    bounds = bounds_of(catalog, parent)
    return BoundTexts(catalog, bounds, context.format).bound(bounds.entries[table.id])


class BoundTexts:
    """Writes one table's bounds, in a session's formats or else the default ones."""

    def __init__(
        self, catalog: Catalog, bounds: Bounds, formats: FormatContext | None = None
    ) -> None:
        self._catalog = catalog
        self._bounds = bounds
        self._formats = formats or FormatContext(reg_resolver=RegResolver(catalog))

    def bound(self, entry: PartitionEntry) -> str:
        """Return ``FOR VALUES ...`` or DEFAULT."""
        if entry.is_default:
            return "DEFAULT"
        if entry.modulus:
            return f"FOR VALUES WITH (modulus {entry.modulus}, remainder {entry.remainder})"
        if entry.lower:
            return f"FOR VALUES FROM {self.ends(entry.lower)} TO {self.ends(entry.upper)}"
        values = (self._constant(each, self._bounds.keys[0].type) for each in entry.values)
        return f"FOR VALUES IN ({', '.join(values)})"

    def ends(self, ends: tuple[RangeEnd, ...]) -> str:
        """Return what follows FROM or TO."""
        texts = (
            self._constant(end, key.type) if isinstance(end, str) else INFINITE_WORDS[end]
            for end, key in zip(ends, self._bounds.keys, strict=True)
        )
        return f"({', '.join(texts)})"

    def _constant(self, stored: str | None, sql_type: SqlType) -> str:
        value = bound_value(self._catalog, stored, sql_type)
        if value is None:
            return "NULL"
        if sql_type is BOOL:
            return "true" if value else "false"
        text = text_output(sql_type, self._formats)(value)
        is_number = sql_type is INT4 or (sql_type is NUMERIC and "." in text)
        return text if is_number and text[0].isdecimal() else quote_literal(text)
