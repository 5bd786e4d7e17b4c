"""CREATE TYPE ... AS RANGE, which makes a multirange type too.

Source: PostgreSQL docs, "CREATE TYPE", "Defining New Range Types".
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from msgspec.structs import replace

from sql.ast.query import QualifiedName
from sql.ast.user_types import CreateRange
from sql.catalog.descriptors.collations import locale_of
from sql.catalog.descriptors.user_types import Multirange, Range
from sql.catalog.listed.made_up_names import NAME_BYTES_MAX, clip
from sql.ddl.keys.operator_classes import check_operator_class
from sql.ddl.naming.objects import creation_schema, initial_acl
from sql.ddl.naming.routine_names import (
    find_function,
    named_type,
    require_execute,
    require_type_usage,
    shown_types,
    written_type,
)
from sql.ddl.naming.types import check_collation, check_indexable
from sql.ddl.user_types.enums import require_free_type
from sql.errors import (
    DatatypeMismatch,
    DuplicateObject,
    InvalidObjectDefinition,
    SqlSyntaxError,
    WrongObjectType,
)
from sql.functions.texts.collated import collatable, collation_of_type
from sql.types.catalog import FLOAT8, type_by_name

if TYPE_CHECKING:
    from sql.ast.query import TypeName
    from sql.ddl.environment import DdlCatalog, Handlers
    from sql.types.base import SqlType

_OPTIONS: Final = frozenset(
    ("subtype", "subtype_opclass", "collation", "canonical", "subtype_diff", "multirange_type_name")
)
_SUFFIX: Final = "_multirange"


async def create_range(env: DdlCatalog, statement: CreateRange) -> None:
    """CREATE TYPE ... AS RANGE."""
    schema_id = creation_schema(env, statement.name)
    require_free_type(env, schema_id, statement.name.name)
    options = _options(statement)
    subtype = named_type(env, options["subtype"])
    if (subtype.element or subtype).kind == "p":
        raise DatatypeMismatch(f"range subtype cannot be {subtype.display_name}")
    require_type_usage(env, subtype.oid)
    allocate = env.overlay.allocate_id
    made = Range(
        array_id=allocate(),
        id=allocate(),
        multirange_id=allocate(),
        constructor_ids=(allocate(), allocate()),
        name=statement.name.name,
        owner=env.catalog.user_id,
        acl=initial_acl(env, "T", schema_id),
        schema_id=schema_id,
        subtype_oid=subtype.oid,
        operator_class=_operator_class(env, options.get("subtype_opclass"), subtype),
        collation=_collation(env, options.get("collation"), subtype),
        difference_oid=_difference(env, options.get("subtype_diff"), subtype),
    )
    if collatable(subtype):
        collation = made.collation or collation_of_type(subtype)
        locale = locale_of(collation, env.catalog.default_locale())
        made = replace(made, order=locale.order, is_deterministic=locale.is_deterministic)
    env.overlay.put(made)
    schema_id, name = _multirange_name(env, made, options.get("multirange_type_name"))
    env.overlay.put(
        Multirange(
            id=made.multirange_id,
            array_id=allocate(),
            constructor_ids=(allocate(), allocate(), allocate()),
            name=name,
            owner=made.owner,
            acl=initial_acl(env, "T", schema_id),
            schema_id=schema_id,
            range_id=made.id,
        )
    )


def _options(statement: CreateRange) -> dict[str, TypeName]:
    found: dict[str, TypeName] = {}
    for option in statement.options:
        if option.name not in _OPTIONS:
            raise SqlSyntaxError(f'type attribute "{option.name}" not recognized')
        if option.name in found:
            raise SqlSyntaxError("conflicting or redundant options", span=option.span)
        if option.value is None:
            raise SqlSyntaxError(f"{option.name} requires a parameter")
        found[option.name] = option.value
    if "subtype" not in found:
        raise SqlSyntaxError('type attribute "subtype" is required')
    if "canonical" in found:
        raise InvalidObjectDefinition(
            "cannot specify a canonical function without a pre-created shell type"
        )
    return found


def _operator_class(env: DdlCatalog, name: TypeName | None, subtype: SqlType) -> str:
    if name is not None:
        return check_operator_class(env, written_type(name), "btree", subtype)
    check_indexable(subtype, noun="range type")
    return ""


def _collation(env: DdlCatalog, name: TypeName | None, subtype: SqlType) -> str:
    if name is None:
        return ""
    if not collatable(subtype):
        raise WrongObjectType("range collation specified but subtype does not support collation")
    return check_collation(env, tuple(filter(None, (name.schema, name.name))), subtype)


def _difference(env: DdlCatalog, name: TypeName | None, subtype: SqlType) -> int:
    if name is None:
        return 0
    function = find_function(env, QualifiedName(name.name, name.schema), (subtype.oid,) * 2)
    arguments = shown_types(env, *function.signature)
    what = f"range subtype diff function {written_type(name)}({arguments})"
    if function.result_oid != FLOAT8.oid:
        raise InvalidObjectDefinition(f"{what} must return type double precision")
    if function.volatility != "i":
        raise InvalidObjectDefinition(f"{what} must be immutable")
    require_execute(env, function)
    return function.id


def _multirange_name(env: DdlCatalog, made: Range, given: TypeName | None) -> tuple[int, str]:
    """Return the schema and the name of a range's multirange type; DuplicateObject (42710)."""
    if given is not None:
        if not given.schema and type_by_name(given.name) is not None:
            raise DuplicateObject(f'type "{given.name}" already exists')
        schema_id = creation_schema(env, QualifiedName(given.name, given.schema))
        require_free_type(env, schema_id, given.name)
        return schema_id, given.name
    name = clip(made.name, NAME_BYTES_MAX - len(_SUFFIX)) + _SUFFIX
    if "range" in made.name:
        name = clip(made.name.replace("range", "multirange", 1), NAME_BYTES_MAX)
    try:
        require_free_type(env, made.schema_id, name)
    except DuplicateObject as error:
        error.detail = f'Failed while creating a multirange type for type "{made.name}".'
        error.hint = (
            "You can manually specify a multirange type name"
            ' using the "multirange_type_name" attribute.'
        )
        raise
    return made.schema_id, name


HANDLERS: Final[Handlers] = {CreateRange: create_range}
