"""file_fdw: foreign tables over files of the node, in COPY's formats or in Parquet.

This half checks options and plans; ``nodedb.session.foreign.files`` reads.

Source: PostgreSQL docs, "file_fdw".
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final

from sql.binder.bound import CallExpr, CastExpr, ColumnVar, Const, ParameterRef
from sql.catalog.descriptors.foreign import COLUMN_CATALOG_OID, FOREIGN_TABLE_CATALOG_OID
from sql.catalog.packaging.modules import Module
from sql.errors import (
    FdwDynamicParameterValueNeeded,
    FdwInvalidOptionName,
    FeatureNotSupported,
    InsufficientPrivilege,
    SqlSyntaxError,
)
from sql.executor.wrappers import Wrapper
from sql.functions.near_names import invalid_option
from sql.types.catalog import DATE, FLOAT8, INT2, INT4, INT8, TEXT, TIMESTAMP, TIMESTAMPTZ

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from sql.ast.foreign import ImportForeignSchema
    from sql.binder.bound import BoundExpr
    from sql.catalog.catalog import Catalog
    from sql.catalog.descriptor import Column
    from sql.catalog.descriptors.foreign import ForeignServer
    from sql.executor.node import Batches
    from sql.executor.wrappers import Details, ForeignQuery
    from sql.functions.context import ExecutionContext
    from sql.types.array import ArrayValue
    from sql.types.base import Datum

MODULE: Final = Module("file_fdw")
_VALID_OPTIONS: Final = {
    FOREIGN_TABLE_CATALOG_OID: (
        "filename", "program", "format", "header", "delimiter", "quote", "escape", "null",
        "default", "encoding", "on_error", "log_verbosity", "reject_limit",
    ),
    COLUMN_CATALOG_OID: ("force_not_null", "force_null"),
}  # fmt: skip
_ROLES: Final = {"filename": "pg_read_server_files", "program": "pg_execute_server_program"}
_BOOLEANS: Final = ("true", "false", "on", "off")
_INTEGERS: Final = frozenset((INT2, INT4, INT8))
_ORDERED: Final = frozenset((DATE, TIMESTAMP, TIMESTAMPTZ, FLOAT8))
_MIRRORED: Final = {"=": "=", "<": ">", "<=": ">=", ">": "<", ">=": "<="}


class FileWrapper(Wrapper):
    """Reads files; it writes none."""

    def reader(self, catalog: Catalog, query: ForeignQuery) -> FileReader:  # noqa: ARG002
        """Plan a scan."""
        return FileReader(query)

    async def import_schema(
        self, context: ExecutionContext, server: ForeignServer, statement: ImportForeignSchema
    ) -> list[str]:
        """Return a table for each Parquet file of the folder that the remote schema names."""
        _require_role(context.catalog, "filename")
        if statement.options:
            raise invalid_option(FdwInvalidOptionName, statement.options[0][0], ())
        statements: list[str] = await _side(context).import_folder(server, statement)
        return statements


class FileReader:
    """A planned scan. Implements ``sql.executor.wrappers.ForeignReader``."""

    def __init__(self, query: ForeignQuery) -> None:
        assert query.table.foreign is not None
        self._query = query
        self._options = dict(query.table.foreign.options)
        is_parquet = self._options.get("format") == "parquet"
        self._bounds = list(_bounds(query)) if is_parquet else []
        self.values = [value for _, _, value in self._bounds]

    def details(self, *, verbose: bool, is_limited: bool) -> Details:  # noqa: ARG002
        """Name the file, and the columns by which row groups are passed over."""
        shown = [("Foreign File", self._options.get("filename", ""))]
        if names := dict.fromkeys(column.name for column, _, _ in self._bounds):
            shown.append(("Row Groups By", ", ".join(names)))
        return shown

    def rows(
        self, context: ExecutionContext, values: Sequence[Datum], _limit: int | None
    ) -> Batches:
        """Yield the rows."""
        query = self._query
        bounds = [(*bound[:2], value) for bound, value in zip(self._bounds, values, strict=True)]
        batches: Batches = _side(context).rows(context, query, bounds)
        return batches


def _bounds(query: ForeignQuery) -> Iterator[tuple[Column, str, BoundExpr]]:
    """Yield the comparisons that least and greatest values can rule out: (column, test, value)."""
    for condition in query.later_conditions:
        operator = condition.operator if isinstance(condition, CallExpr) else None
        if operator is None or not operator.is_builtin or operator.comparison not in _MIRRORED:
            continue
        assert isinstance(condition, CallExpr)
        test, (left, right) = operator.comparison, condition.args
        if isinstance(right, ColumnVar):
            test, left, right = _MIRRORED[test], right, left
        column = query.by_id.get(left.id) if isinstance(left, ColumnVar) else None
        if column is None or column.collation or not _is_known_ahead(right):
            continue
        types = {left.type, right.type}
        is_ordered = types <= _INTEGERS or (len(types) == 1 and types <= _ORDERED)
        if is_ordered or (types == {TEXT} and test == "="):
            yield column, test, right


def _is_known_ahead(value: BoundExpr) -> bool:
    match value:
        case Const() | ParameterRef():
            return True
        case CastExpr():
            return _is_known_ahead(value.operand)
        case CallExpr() if value.function.volatility != "volatile":
            return all(map(_is_known_ahead, value.args))
        case _:
            return False


def _side(context: ExecutionContext) -> Any:
    return context.session.foreign_side(MODULE.name)


@MODULE.function("file_fdw_handler() RETURNS fdw_handler", options="STRICT")
def _handler() -> FileWrapper:
    return FileWrapper()


@MODULE.function("file_fdw_validator(text[], oid) RETURNS void", options="STRICT", context=True)
def _validate(context: ExecutionContext, given: ArrayValue, catalog_oid: int) -> str:
    options = {name: value for name, _, value in (e.partition("=") for e in given.elements if e)}
    valid = _VALID_OPTIONS.get(catalog_oid, ())
    for name, value in options.items():
        if name not in valid:
            raise invalid_option(FdwInvalidOptionName, name, valid)
        if name in _ROLES:
            if options.keys() >= _ROLES.keys():
                raise SqlSyntaxError("conflicting or redundant options")
            _require_role(context.catalog, name)
        elif catalog_oid == COLUMN_CATALOG_OID and value.lower() not in _BOOLEANS:
            raise SqlSyntaxError(f"{name} requires a Boolean value")
    if catalog_oid != FOREIGN_TABLE_CATALOG_OID:
        return ""
    _side(context).check_format(options)
    if "program" in options:
        raise FeatureNotSupported(
            "file_fdw does not run programs", hint="Write the program's output to a file."
        )
    if "filename" not in options:
        raise FdwDynamicParameterValueNeeded(
            "either filename or program is required for file_fdw foreign tables"
        )
    return ""


def _require_role(catalog: Catalog, option: str) -> None:
    user, role = catalog.snapshot.role_by_id(catalog.user_id), catalog.snapshot.role(_ROLES[option])
    if not ((user and user.superuser) or (role and role.id in catalog.roles_of(catalog.user_id))):
        raise InsufficientPrivilege(
            f"only superuser or a role with privileges of the {_ROLES[option]} role"
            f" may specify the {option} option of a file_fdw foreign table"
        )


MODULE.script.append(
    "CREATE FOREIGN DATA WRAPPER file_fdw HANDLER file_fdw_handler VALIDATOR file_fdw_validator"
)
