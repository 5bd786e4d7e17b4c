"""The access method of a new index, and the operator classes of its keys.

Source: PostgreSQL docs, "CREATE INDEX", "Operator Classes and Operator Families".
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from msgspec.structs import replace

from sql.catalog.access_methods import find_method, installed_modules
from sql.catalog.descriptor import PG_CATALOG_ID
from sql.catalog.lookup.annex import with_annex
from sql.catalog.operator_classes import ChosenClass
from sql.catalog.packaging.extensions import Extension
from sql.ddl.clauses.options import check_given_options, check_index_options
from sql.ddl.keys.operator_classes import check_operator_class
from sql.ddl.naming.types import check_indexable, no_default_class
from sql.errors import (
    DatatypeMismatch,
    FeatureNotSupported,
    InvalidParameterValue,
    InvalidSchemaName,
    UndefinedObject,
)
from sql.indexes.classes import built_in_classes, key_type, type_names
from sql.types.catalog import known_type

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from sql.ast.indexes import IndexElement, StorageOption
    from sql.catalog.descriptor import Index, IndexKey, Table
    from sql.catalog.operator_classes import AccessMethod, OperatorClass
    from sql.ddl.environment import DdlCatalog
    from sql.types.base import SqlType

_ORDERED: Final = ("btree", "hash")


def access_method(env: DdlCatalog, name: str) -> AccessMethod:
    """Return the method of a name; UndefinedObject (42704)."""
    if name == "rtree":
        env.notice(
            "NOTICE", "00000", 'substituting access method "gist" for obsolete method "rtree"'
        )
        name = "gist"
    found = find_method(env.overlay.snapshot, env.catalog.database_id, name)
    if found is None:
        raise UndefinedObject(f'access method "{name}" does not exist')
    return found


def check_abilities(
    method: AccessMethod, elements: Sequence[IndexElement], *, is_unique: bool, includes: bool
) -> None:
    """Raise FeatureNotSupported (0A000) for what a method cannot do."""
    is_btree = method.name == "btree"
    for what, is_refused in (
        ("unique indexes", is_unique and not is_btree),
        ("included columns", includes and not method.can_include),
        ("multicolumn indexes", len(elements) > 1 and not method.can_multi_column),
        ("ASC/DESC options", not is_btree and any(e.descending for e in elements)),
        (
            "NULLS FIRST/LAST options",
            not is_btree and any(e.nulls_first is not None for e in elements),
        ),
    ):
        if is_refused:
            raise FeatureNotSupported(f'access method "{method.name}" does not support {what}')


def index_options(
    env: DdlCatalog, method: str, options: tuple[StorageOption, ...]
) -> tuple[tuple[str, str], ...]:
    """Return the storage parameters of an index; InvalidParameterValue (22023)."""
    return check_index_options(access_method(env, method), options)


def check_by_method(env: DdlCatalog, table: Table, index: Index) -> None:
    """Raise what an extension's method has against an index."""
    method = access_method(env, index.method)
    if method.check is not None:
        given = dict(index.options)
        options = {name: int(given.get(name, o.default)) for name, o in method.options.items()}
        for key in index.keys:
            typmod = table.columns[key.position].typmod if key.position >= 0 else key.typmod
            method.check(key_type(table, key).base, typmod, options)


def _classes(env: DdlCatalog, method: str) -> Iterator[tuple[OperatorClass, Extension | None]]:
    if method not in _ORDERED:
        yield from ((c, None) for c in built_in_classes().values() if c.method == method)
    for extension, module in installed_modules(env.overlay.snapshot, env.catalog.database_id):
        yield from ((c, extension) for c in module.operator_classes if c.method == method)


def _names_for(env: DdlCatalog, sql_type: SqlType) -> list[str]:
    """Return the types whose classes take a type: also those that it is cast to as it is."""
    targets = [
        cast.target_oid
        for cast in env.catalog.user_casts()
        if (cast.source_oid, cast.method, cast.context) == (sql_type.base.oid, "b", "i")
    ]
    return [*type_names(sql_type), *(known_type(oid).name for oid in targets)]


def _default(
    env: DdlCatalog, method: str, sql_type: SqlType
) -> tuple[OperatorClass, Extension | None] | None:
    defaults = [pair for pair in _classes(env, method) if pair[0].is_default]
    names = _names_for(env, sql_type)
    return next((pair for name in names for pair in defaults if pair[0].type == name), None)


def _named(
    env: DdlCatalog, method: str, written: str
) -> tuple[OperatorClass, Extension | None] | None:
    schema, _, name = written.rpartition(".")
    schema_id = env.catalog.schema_id(schema) if schema else None
    if schema and schema_id is None:
        raise InvalidSchemaName(f'schema "{schema}" does not exist')
    homes = (
        env.catalog.search_path_ids() if schema_id is None else with_annex(env.catalog, schema_id)
    )
    for found, extension in _classes(env, method):
        home = (extension and extension.home_id) or PG_CATALOG_ID
        if found.name == name and (home in homes or (not schema and home == PG_CATALOG_ID)):
            return found, extension
    return None


def with_class(
    env: DdlCatalog,
    key: IndexKey,
    sql_type: SqlType,
    method: str,
    written: str,
    options: tuple[StorageOption, ...] = (),
) -> IndexKey:
    """Return a key with the class of a name, or without one its type's default class.

    UndefinedObject (42704) if there is none, DatatypeMismatch (42804) if it does not take the type.
    """
    default = _default(env, method, sql_type)
    pair = _named(env, method, written) if written else default
    if pair is None and method in _ORDERED:
        check_indexable(sql_type, method)
        name = written and check_operator_class(env, written, method, sql_type)
        if options:
            raise InvalidParameterValue(f"operator class {written} has no options")
        return replace(key, operator_class=name, chosen_class=None)
    if pair is None and not written:
        raise no_default_class(sql_type, method)
    if pair is None:
        raise UndefinedObject(
            f'operator class "{written}" does not exist for access method "{method}"'
        )
    found, extension = pair
    if found.type not in _names_for(env, sql_type):
        raise DatatypeMismatch(
            f'operator class "{written}" does not accept data type {sql_type.display_name}'
        )
    if options and not found.options:
        raise InvalidParameterValue(f"operator class {found.name} has no options")
    chosen = ChosenClass(found.name, check_given_options(found.options, options))
    if extension is not None:
        chosen = replace(chosen, module=extension.name, extension_id=extension.id)
    is_default = default is not None and default[0] is found
    return replace(key, operator_class="" if is_default else found.name, chosen_class=chosen)


def retyped(env: DdlCatalog, key: IndexKey, sql_type: SqlType, method: str) -> IndexKey:
    """Return a key whose values get another type: a default class is chosen anew."""
    chosen = key.chosen_class
    if chosen is None or not (key.operator_class or chosen.options):
        return with_class(env, key, sql_type, method, key.operator_class)
    extension = env.overlay.snapshot.get(chosen.extension_id)
    home = extension.home_id if isinstance(extension, Extension) else 0
    written = f"{env.catalog.schema_name(home)}.{chosen.name}" if home else chosen.name
    if _named(env, method, written)[0].type not in _names_for(env, sql_type):  # type: ignore[index]  # it depends on it
        raise DatatypeMismatch(
            f'operator class "{chosen.name}" does not accept data type {sql_type.display_name}'
        )
    return key
