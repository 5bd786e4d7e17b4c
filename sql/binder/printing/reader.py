"""What a session finds that reads a printed definition."""

from __future__ import annotations

from typing import TYPE_CHECKING

from sql.ast import query as q
from sql.binder.calling.operators import find_operator
from sql.binder.statement import new_state
from sql.binder.trace import Trace
from sql.catalog.lookup.row_types import attributes_in, fields_of
from sql.catalog.lookup.types import stored_type_name
from sql.errors import FeatureNotSupported, SqlError
from sql.functions.builtin import REGISTRY
from sql.span import NO_SPAN
from sql.types.catalog import UNKNOWN

if TYPE_CHECKING:
    from sql.binder.trace import OperatorUse
    from sql.catalog.base import Descriptor
    from sql.catalog.catalog import Catalog
    from sql.functions.registry import Operator
    from sql.types.base import SqlType


class DefinitionReader:
    """The reader of one tree of ``owner``; ``trace`` says what the stored tree means."""

    def __init__(self, catalog: Catalog, owner: Descriptor) -> None:
        self.catalog = catalog
        self.state = new_state(catalog, REGISTRY, ())
        self.trace = Trace()
        self._owner = owner

    def finds(self, use: OperatorUse, schema: str = "") -> bool:
        """Tell whether an operator's name, bare or with a schema, means that operator."""
        names = (q.OperatorName(each, schema) for each in (use.name.name, *use.siblings))
        try:
            found = [find_operator(self.state, n, use.left, use.right, NO_SPAN) for n in names]
        except SqlError:
            return False
        kinds = {(self.schema_of(each), each.left, each.right) for each in found}
        return found[0].oid == use.operator.oid and len(kinds) == 1

    def schema_of(self, operator: Operator) -> str:
        """Return the name of an operator's schema."""
        own = self.catalog.snapshot.operator(operator.oid)
        return "pg_catalog" if own is None else self.catalog.schema_name(own.schema_id)

    def column_names(self, row: SqlType | None = None) -> list[str]:
        """Return the fields of a composite type, or the columns of the tree's own table."""
        if row is None or row.kind == "p":
            return [each.name for each in attributes_in(self._owner) or () if not each.dropped]
        return [name for name, _, _ in fields_of(self.catalog, row) or ()]

    def refusal(self, use: OperatorUse, reason: str) -> FeatureNotSupported:
        """Return the error for an implied operator that no text can name."""
        operator = f"{self.schema_of(use.operator)}.{use.name.name}"
        return FeatureNotSupported(
            f'cannot print a definition of "{self._owner.name}" under this search path',
            detail=f"It implies the operator {operator}, which the path does not find, {reason}.",
            hint="Write the comparison with the operator itself.",
        )


def wanted_type(actual: SqlType, declared: SqlType) -> SqlType:
    """Return the type that makes an argument fit a parameter exactly, as far as a cast can."""
    return (
        actual if declared.kind == "p" or (declared.element or declared).kind == "p" else declared
    )


def exact(use: OperatorUse) -> OperatorUse:
    """Return a use whose operands are cast to the operator's types."""
    operator = use.operator
    left = use.left and operator.left and wanted_type(use.left, operator.left)
    return use._replace(left=left, right=wanted_type(use.right, operator.right))


def as_type(node: q.Expression, actual: SqlType | None, wanted: SqlType | None) -> q.Expression:
    """Return an expression with a cast, unless it has the wanted type."""
    if wanted is None or wanted is actual or wanted is UNKNOWN:
        return node
    return q.TypeCast(node, stored_type_name(wanted))
