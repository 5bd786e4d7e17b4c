"""The reg types' names: ``'public.t'::regclass`` to an OID and back.

``RegResolver`` is made once per catalog view. Names come out quoted where needed, and with their
schema when
the search path does not find them without it.

Source: PostgreSQL docs, "Object Identifier Types".
"""

import re
from collections.abc import Callable
from typing import Final

from sql.ast.deparse_names import quote_identifier
from sql.ast.query import QualifiedName
from sql.catalog.catalog import BindableRelation, Catalog, VirtualTable
from sql.catalog.descriptor import Enum, Schema
from sql.catalog.descriptors.routines import Routine, UserOperator
from sql.catalog.descriptors.text_search import (
    TextSearchConfiguration,
    TextSearchDictionary,
    TextSearchObject,
)
from sql.catalog.descriptors.user_types import Composite
from sql.catalog.lookup.annex import with_annex
from sql.catalog.lookup.collation_names import collation_named, shown_collation
from sql.catalog.lookup.row_types import fields_of
from sql.catalog.lookup.text_search_names import object_by_oid, object_named, shown_name
from sql.catalog.lookup.type_names import resolve_type
from sql.catalog.snapshot import BUILTIN_SCHEMA_NAMES
from sql.errors import (
    AmbiguousFunction,
    FeatureNotSupported,
    InsufficientPrivilege,
    InvalidName,
    InvalidSchemaName,
    InvalidTextRepresentation,
    SqlError,
    SqlSyntaxError,
    TooManyArguments,
    UndefinedFunction,
    UndefinedObject,
    UndefinedParameter,
    UndefinedTable,
)
from sql.functions.naming.listed import operator_by_oid, operators_in, routine_by_oid, routines_in
from sql.functions.naming.object_names import (
    OverloadT,
    along_path,
    is_type_visible,
    namesakes,
    overload_name,
    signature_text,
    type_place,
    type_text,
)
from sql.parser import parse_type_name
from sql.types.base import SqlType
from sql.types.catalog import REGCONFIG, REGDICTIONARY, REGOPER, REGOPERATOR, REGTYPE
from sql.types.enums import invalid_label
from sql.types.record import Fields
from sql.types.scalar_text import oid_in

_TOAST_SCHEMA_ID: Final = 99
_SHADOWED: Final = "pg_stat_statements"
"""The one relation of pg_catalog that a later schema of the path may hide."""
_MISSING: Final = {
    "regcollation": ("42704", 'collation "{}" for encoding "UTF8" does not exist'),
    "regconfig": ("42704", 'text search configuration "{}" does not exist'),
    "regdictionary": ("42704", 'text search dictionary "{}" does not exist'),
    "regoper": ("42883", "operator does not exist: {}"),
    "regproc": ("42883", 'function "{}" does not exist'),
    "regprocedure": ("42883", 'function "{}" does not exist'),
}
"""What PostgreSQL 18 says of a name whose schema does not exist."""
_PART: Final = re.compile(r'\s*(?:"((?:[^"]|"")+)"|([^\s".][^\s.]*))\s*(\.|$)')
_IN_PG_CLASS: Final = BindableRelation | Composite
_TEXT_SEARCH: Final[dict[SqlType, type[TextSearchObject]]] = {
    REGCONFIG: TextSearchConfiguration,
    REGDICTIONARY: TextSearchDictionary,
}


def split_name(text: str) -> list[str]:
    """Split a dotted name into its folded parts; InvalidName (42602)."""
    parts: list[str] = []
    at = 0
    while True:
        match = _PART.match(text, at)
        if match is None:
            raise InvalidName("invalid name syntax")
        parts.append(match[2].lower() if match[1] is None else match[1].replace('""', '"'))
        at = match.end()
        if not match[3]:
            return parts


def is_index_name(catalog: Catalog, name: QualifiedName) -> bool:
    """Tell whether a name that means no table means an index."""
    if name.schema:
        schema_id = catalog.schema_id(name.schema)
        path: tuple[int, ...] = () if schema_id is None else (schema_id,)
    else:
        path = catalog.search_path_ids()
    return any(catalog.snapshot.index(schema_id, name.name) is not None for schema_id in path)


class RegResolver:
    """Names and OIDs as one catalog view sees them."""

    def __init__(self, catalog: Catalog) -> None:
        self._catalog = catalog

    def output(self, sql_type: SqlType, oid: int, /) -> str | None:
        """Return the name to show for an OID, or None to show the number."""
        if sql_type.kind == "e":
            enum = self._catalog.snapshot.get(sql_type.oid)
            return enum.name_of.get(oid) if isinstance(enum, Enum) else None
        if oid == 0:
            return "0" if sql_type in (REGOPER, REGOPERATOR) else "-"
        if sql_type in _TEXT_SEARCH:
            found = object_by_oid(self._catalog, _TEXT_SEARCH[sql_type], oid)
            return None if found is None else shown_name(self._catalog, found)
        match sql_type.name:
            case "regclass":
                return self._relation_name(oid)
            case "regtype":
                return self.type_name(oid)
            case "regnamespace":
                return self._schema_name(oid)
            case "regcollation":
                return shown_collation(self._catalog, oid)
            case "regrole":
                role = self._catalog.snapshot.role_by_id(oid)
                return None if role is None else quote_identifier(role.name)
            case "regproc":
                return self._only_name(
                    routine_by_oid(self._catalog.snapshot, oid, self._catalog.postgres)
                )
            case "regprocedure":
                routine = routine_by_oid(self._catalog.snapshot, oid, self._catalog.postgres)
                return None if routine is None else signature_text(self._catalog, routine)
            case "regoper":
                return self._only_name(operator_by_oid(self._catalog.snapshot, oid))
            case "regoperator":
                operator = operator_by_oid(self._catalog.snapshot, oid)
                return None if operator is None else signature_text(self._catalog, operator)
            case _:
                pass
        return None

    def input(self, sql_type: SqlType, text: str, /) -> int:
        """Return the OID of a name. Raises the type's "does not exist" error."""
        if sql_type.kind == "e":
            enum = self._catalog.snapshot.get(sql_type.oid)
            position = enum.position(text) if isinstance(enum, Enum) else None
            if position is None:
                raise invalid_label(sql_type, text)
            return position
        stripped = text.strip()
        if stripped == "-" and sql_type not in (REGOPER, REGOPERATOR):
            return 0
        if text.isdigit():
            return oid_in(text)
        try:
            return self._id_by_name(sql_type, text)
        except InvalidSchemaName as error:
            if sql_type.name not in _MISSING:
                raise
            sqlstate, message = _MISSING[sql_type.name]
            name = text if sqlstate == "42883" else ".".join(split_name(text))
            raise error.in_18(sqlstate=sqlstate, message=message.format(name)) from None

    def _id_by_name(self, sql_type: SqlType, text: str) -> int:
        match sql_type.name:
            case "regclass":
                return self.relation_id(text)
            case "regnamespace":
                return self._schema_id(text)
            case "regrole":
                return self._role_id(text)
            case "regcollation":
                return collation_named(self._catalog, split_name(text)).id
            case "regconfig" | "regdictionary":
                return object_named(self._catalog, _TEXT_SEARCH[sql_type], split_name(text)).id
            case _:
                pass
        if sql_type is REGTYPE:
            return self.type_id(text)
        try:
            return self._overload_id(sql_type, text)
        except UndefinedFunction:
            schema, point, _ = text.partition("(")[0].rpartition(".")
            if point and sql_type is not REGOPERATOR:
                self._schema_id(schema)
            raise

    def _overload_id(self, sql_type: SqlType, text: str) -> int:
        match sql_type.name:
            case "regproc":
                return self._function_id(text)
            case "regprocedure":
                return self._procedure_id(text)
            case "regoper":
                return self._operator_by_name(text)
            case "regoperator":
                return self._operator_id(text)
            case _:
                pass
        raise InvalidTextRepresentation(
            f'invalid input syntax for type {sql_type.display_name}: "{text}"'
        )

    def type_name(self, oid: int, typmod: int | None = None) -> str | None:
        """Return a type's SQL name as ``format_type`` does; None for an unknown OID."""
        is_known = type_place(self._catalog, oid) is not None
        return type_text(self._catalog, oid, typmod) if is_known else None

    def fields(self, sql_type: SqlType, /) -> Fields | None:
        """Return the fields of a composite type."""
        return fields_of(self._catalog, sql_type)

    def is_type_visible(self, oid: int) -> bool | None:
        """Tell whether the bare name means this type; None for no such type."""
        place = type_place(self._catalog, oid)
        return None if place is None else is_type_visible(self._catalog, place)

    def type_id(self, text: str) -> int:
        """Return the OID of a type by any spelling of SQL's; 42601, 42704, 3F000."""
        return self.type_with_modifier(text)[0].oid

    def type_with_modifier(self, text: str) -> tuple[SqlType, int]:
        """Return the type and the modifier that a text names; errors as of ``type_id``."""
        if not text.strip():
            raise SqlSyntaxError(f'invalid type name "{text}"')
        try:
            name = parse_type_name(text)
        except SqlError as error:  # Its position is in the text: the literal's binder knows better.
            error.where = f'invalid type name "{text}"'
            raise
        try:
            return resolve_type(self._catalog, name)
        except SqlError as error:
            error.position = 0
            raise

    def _argument_ids(self, texts: list[str], *, allow_none: bool = False) -> tuple[int, ...]:
        found: list[int] = []
        for text in texts:
            if not text and found and len(found) == len(texts) - 1:
                raise InvalidTextRepresentation("expected a type name")
            found.append(0 if allow_none and text.lower() == "none" else self.type_id(text))
        return tuple(found)

    def _only_name(self, named: Routine | UserOperator | None) -> str | None:
        """Return a name, with its schema unless it means nothing else without."""
        if named is None:
            return None
        is_alone = namesakes(self._catalog, named) == [named.id]
        return overload_name(self._catalog, named, in_full=not is_alone)

    def _overloads(
        self, find: Callable[[Catalog, int, str], list[OverloadT]], text: str
    ) -> list[OverloadT]:
        *qualifiers, name = split_name(text)
        if not qualifiers:
            return along_path(self._catalog, find, name)
        if len(qualifiers) > 2:
            raise SqlSyntaxError(f"improper qualified name (too many dotted names): {text}")
        if qualifiers[:-1] not in ([], [self._catalog.database_name]):
            raise FeatureNotSupported(f"cross-database references are not implemented: {text}")
        catalog = self._catalog
        schema_id = catalog.schema_id(qualifiers[-1])
        if schema_id is None:
            return []
        schema = catalog.snapshot.get(schema_id)
        is_open = schema_id in catalog.search_path_ids()
        if schema and not is_open and "U" not in catalog.privileges_of(catalog.user_id, schema):
            raise InsufficientPrivilege(f"permission denied for schema {schema.name}")
        return [each for at in with_annex(catalog, schema_id) for each in find(catalog, at, name)]

    def _function_id(self, text: str) -> int:
        found = self._overloads(routines_in, text)
        if not found:
            raise UndefinedFunction(f'function "{text}" does not exist')
        if len(found) > 1:
            raise AmbiguousFunction(f'more than one function named "{text}"')
        return found[0].id

    def _procedure_id(self, text: str) -> int:
        name, arguments = split_arguments(text)
        wanted = self._argument_ids(arguments)
        for routine in self._overloads(routines_in, name):
            if routine.signature == wanted:
                return routine.id
        raise UndefinedFunction(f'function "{text}" does not exist')

    def _operator_by_name(self, text: str) -> int:
        found = self._overloads(operators_in, text)
        if not found:
            raise UndefinedFunction(f"operator does not exist: {text}")
        if len(found) > 1:
            raise AmbiguousFunction(f"more than one operator named {text}")
        return found[0].id

    def _operator_id(self, text: str) -> int:
        name, arguments = split_arguments(text)
        wanted = self._argument_ids(arguments, allow_none=True)
        if len(wanted) == 1:
            raise UndefinedParameter(
                "missing argument",
                hint="Use NONE to denote the missing argument of a unary operator.",
            )
        if len(wanted) != 2:
            raise TooManyArguments(
                "too many arguments", hint="Provide two argument types for operator."
            )
        for operator in self._overloads(operators_in, name):
            if operator.signature == wanted:
                return operator.id
        raise UndefinedFunction(f"operator does not exist: {text}")

    def _schema_name(self, schema_id: int) -> str | None:
        is_stored = isinstance(self._catalog.snapshot.get(schema_id), Schema)
        if is_stored or schema_id in BUILTIN_SCHEMA_NAMES.values():
            return quote_identifier(self._catalog.schema_name(schema_id))
        return "pg_toast" if schema_id == _TOAST_SCHEMA_ID else None

    def relation_place(self, oid: int) -> tuple[str, int] | None:
        """Return the name and the schema of anything in pg_class."""
        snapshot = self._catalog.snapshot
        relation = self._catalog.relation_by_id(oid) or snapshot.get(oid)
        if isinstance(relation, _IN_PG_CLASS):
            return relation.name, relation.schema_id
        found = snapshot.index_by_id(oid)
        if found is None:
            return None
        table, index = found
        return table.primary_name if index is None else index.name, table.schema_id

    def _relation_name(self, oid: int) -> str | None:
        place = self.relation_place(oid)
        return None if place is None else self._qualified(*place, oid)

    def _qualified(self, name: str, schema_id: int, oid: int) -> str:
        quoted = quote_identifier(name)
        if self._relation_in_path(name) == oid:
            return quoted
        return f"{quote_identifier(self._catalog.schema_name(schema_id))}.{quoted}"

    def is_visible(self, oid: int) -> bool | None:
        """Tell whether the search path finds a relation by its bare name.

        None for no such relation.
        """
        place = self.relation_place(oid)
        if place is None:
            return None
        name, own_schema_id = place
        if name == _SHADOWED:
            return self._relation_in_path(name) == oid
        for schema_id in self._catalog.search_path_ids():
            if schema_id == own_schema_id:
                return True
            if self._oid(self._catalog.relation_in(schema_id, name), schema_id, name) is not None:
                break
        return False

    def _relation_in_path(self, name: str) -> int | None:
        for schema_id in self._catalog.search_path_ids():
            relation = self._catalog.relation_in(schema_id, name)
            oid = self._oid(relation, schema_id, name)
            if oid is not None:
                return oid
        return None

    def _in_schema(self, schema_id: int, name: str) -> int | None:
        schema = self._catalog.schema_name(schema_id)
        relation = self._catalog.find_relation(QualifiedName(name, schema))
        return self._oid(relation, schema_id, name)

    def _oid(self, relation: BindableRelation | None, schema_id: int, name: str) -> int | None:
        """Return a relation's OID, without one that of the index or composite of its name."""
        if relation is not None:
            return relation.oid if isinstance(relation, VirtualTable) else relation.id
        place = self._catalog.snapshot.index(schema_id, name)
        if place is None:
            composite = self._catalog.snapshot.find(Composite, schema_id, name)
            return None if composite is None else composite.id
        return place.table.primary_id if place.definition is None else place.definition.id

    def relation_id(self, text: str) -> int:
        """Return the OID of a table, view, sequence or index; 42P01, 3F000 for its schema."""
        parts = split_name(text)
        if len(parts) > 3:
            shown = ".".join(parts)
            raise InvalidName(f"improper relation name (too many dotted names): {shown}")
        oid = None
        if len(parts) == 1:
            oid = self._relation_in_path(parts[0])
        else:
            schema_id = self._catalog.schema_id(parts[-2])
            if schema_id is None:
                raise InvalidSchemaName(f'schema "{parts[-2]}" does not exist').in_18(
                    sqlstate="42P01", message=f'relation "{".".join(parts)}" does not exist'
                )
            oid = self._in_schema(schema_id, parts[-1])
        if oid is None:
            raise UndefinedTable(f'relation "{".".join(parts)}" does not exist')
        return oid

    def _schema_id(self, text: str) -> int:
        parts = split_name(text)
        if len(parts) != 1:
            raise InvalidName("invalid name syntax")
        found = self._catalog.schema_id(parts[0])
        if found is None:
            raise InvalidSchemaName(f'schema "{parts[0]}" does not exist')
        return found

    def _role_id(self, text: str) -> int:
        parts = split_name(text)
        if len(parts) != 1:
            raise InvalidName("invalid name syntax")
        role = self._catalog.snapshot.role(parts[0])
        if role is None:
            raise UndefinedObject(f'role "{parts[0]}" does not exist')
        return role.id


def split_arguments(text: str) -> tuple[str, list[str]]:
    """Split ``name(type, ...)``; 22P02 where the parentheses are not in order."""
    opened = _find_bare(text, "(")
    if opened < 0:
        raise InvalidTextRepresentation("expected a left parenthesis")
    rest = text[opened + 1 :].rstrip()
    if not rest.endswith(")"):
        raise InvalidTextRepresentation("expected a right parenthesis")
    rest = rest[:-1]
    arguments: list[str] = []
    while (comma := _find_bare(rest, ",")) >= 0:
        arguments.append(rest[:comma].strip())
        rest = rest[comma + 1 :]
    if arguments or rest.strip():
        arguments.append(rest.strip())
    return text[:opened], arguments


def _find_bare(text: str, wanted: str) -> int:
    """Return where a character stands outside of quotes and brackets; -1 for nowhere."""
    is_quoted, depth = False, 0
    for at, char in enumerate(text):
        if char == '"':
            is_quoted = not is_quoted
        elif is_quoted:
            continue
        elif char == wanted and not depth:
            return at
        elif char in "([" and wanted != "(":
            depth += 1
        elif char in ")]" and wanted != "(":
            depth -= 1
    if is_quoted or depth:
        raise InvalidTextRepresentation("improper type name")
    return -1
