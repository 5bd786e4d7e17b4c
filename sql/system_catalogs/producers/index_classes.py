"""Access methods, operator families and operator classes: built in, extensions' and users'.

An extension's have no descriptors. Their OIDs follow from their places in its module.

Source: PostgreSQL docs, "pg_am", "pg_opfamily", "pg_opclass".
"""

from __future__ import annotations

from functools import cache
from typing import TYPE_CHECKING, Final

from sql.catalog.access_methods import METHOD_OIDS, installed_modules
from sql.catalog.descriptor import PG_CATALOG_ID
from sql.catalog.descriptors.hash_classes import HashClass
from sql.catalog.descriptors.table_methods import HEAP_HANDLER_OID, TableMethod
from sql.catalog.listed.system_oids import PG_AM, PG_OPCLASS, PG_OPFAMILY
from sql.catalog.packaging.extensions import EXTENSIONS, Extension
from sql.catalog.packaging.modules import load_module
from sql.system_catalogs.producers.static import default_operator_class, static_rows
from sql.system_catalogs.registry import Record, system_table
from sql.types.catalog import ANYELEMENT, INT4, type_by_name, type_by_oid

if TYPE_CHECKING:
    from collections.abc import Iterator

    from sql.catalog.descriptor import IndexKey
    from sql.catalog.operator_classes import OperatorClass
    from sql.system_catalogs.catalog_view import CatalogView
    from sql.types.base import SqlType

_FIRST_OID: Final = 4_200_000_000
"""Above those of descriptors, and of what is derived from them."""
_CATALOGS: Final = (PG_AM, PG_OPFAMILY, PG_OPCLASS)
_PLACES_MAX: Final = 1000
_UNSEEDED_OFFSET: Final = 1 << 30


def _oid(module: str, catalog: int, place: int) -> int:
    block = list(EXTENSIONS).index(module) * len(_CATALOGS) + _CATALOGS.index(catalog)
    return _FIRST_OID + block * _PLACES_MAX + place


def members_of(extension: Extension) -> Iterator[tuple[int, int]]:
    """Yield catalog and OID of each method, family and class of an extension."""
    if extension.name in EXTENSIONS and EXTENSIONS[extension.name].has_module:
        module = load_module(extension.name)
        counts = len(module.access_methods), *[len(module.operator_classes)] * 2
        for catalog, count in zip(_CATALOGS, counts, strict=True):
            yield from ((catalog, _oid(module.name, catalog, at)) for at in range(count))


def _methods(view: CatalogView) -> dict[str, int]:
    return {
        method.name: _oid(module.name, PG_AM, place)
        for _, module in installed_modules(view.snapshot, view.database_id)
        for place, method in enumerate(module.access_methods)
    }


def method_oid(view: CatalogView, name: str) -> int:
    """Return the OID of an access method."""
    return METHOD_OIDS.get(name) or _methods(view)[name]


def _classes(view: CatalogView) -> Iterator[tuple[Extension, int, OperatorClass]]:
    for extension, module in installed_modules(view.snapshot, view.database_id):
        yield from ((extension, *each) for each in enumerate(module.operator_classes))


@cache
def _built_in_oids() -> dict[tuple[int, str], int]:
    return {(row["opcmethod"], row["opcname"]): row["oid"] for row in static_rows("pg_opclass")}


def extension_class_oid(key: IndexKey, method: str) -> int:
    """Return the OID of a key's class if that is an extension's, else 0."""
    chosen = key.chosen_class
    if chosen is None or not chosen.module:
        return 0
    names = [(each.method, each.name) for each in load_module(chosen.module).operator_classes]
    return _oid(chosen.module, PG_OPCLASS, names.index((method, chosen.name)))


def class_oid(view: CatalogView, key: IndexKey, sql_type: SqlType, method: str) -> int:
    """Return the OID of the class of an index key of a type."""
    if key.chosen_class is not None and key.chosen_class.class_id:
        return key.chosen_class.class_id
    if found := extension_class_oid(key, method):
        return found
    if name := key.operator_class if key.chosen_class is None else key.chosen_class.name:
        return _built_in_oids().get((METHOD_OIDS[method], name), 0)
    if found := default_operator_class(sql_type, METHOD_OIDS[method]):
        return found
    wanted = method, sql_type.base.name, True
    defaults = (
        _oid(extension.name, PG_OPCLASS, place)
        for extension, place, each in _classes(view)
        if (each.method, each.type, each.is_default) == wanted
    )
    return next(defaults, 0)


def stored_key_type(view: CatalogView, key: IndexKey, sql_type: SqlType, method: str) -> SqlType:
    """Return the type in which PostgreSQL stores an index key of a type."""
    if method == "hash":
        return INT4
    chosen = key.chosen_class
    if chosen and isinstance(extension := view.snapshot.get(chosen.extension_id), Extension):
        oid = _stored_oid(view, extension, chosen.name)
    else:
        oid = _built_in_stored_oids().get(class_oid(view, key, sql_type, method), 0)
    if not oid:
        return sql_type
    return (sql_type.base.element if oid == ANYELEMENT.oid else type_by_oid(oid)) or sql_type


@cache
def _built_in_stored_oids() -> dict[int, int]:
    return {row["oid"]: row["opckeytype"] for row in static_rows("pg_opclass")}


def _stored_oid(view: CatalogView, extension: Extension, class_name: str) -> int:
    name = load_module(extension.name).stored_types.get(class_name)
    return _type_oid(view, extension, name) if name else 0


@system_table("pg_am")
def pg_am(view: CatalogView) -> Iterator[Record]:
    """Access methods."""
    yield from static_rows("pg_am")
    for name, oid in _methods(view).items():
        yield {"oid": oid, "amname": name, "amhandler": 0, "amtype": "i"}
    for own in view.defined(TableMethod):
        yield {"oid": own.id, "amname": own.name, "amhandler": HEAP_HANDLER_OID, "amtype": "t"}


@system_table("pg_opfamily")
def pg_opfamily(view: CatalogView) -> Iterator[Record]:
    """Operator families; each class of an extension has its own."""
    yield from static_rows("pg_opfamily")
    for extension, place, each in _classes(view):
        yield {
            "oid": _oid(extension.name, PG_OPFAMILY, place),
            "opfmethod": method_oid(view, each.method),
            "opfname": each.name,
            "opfnamespace": extension.home_id or PG_CATALOG_ID,
            "opfowner": extension.owner,
        }


@system_table("pg_opclass")
def pg_opclass(view: CatalogView) -> Iterator[Record]:
    """Operator classes."""
    yield from static_rows("pg_opclass")
    for own in view.defined(HashClass):
        yield {
            "oid": own.id,
            "opcmethod": METHOD_OIDS["hash"],
            "opcname": own.name,
            "opcnamespace": own.schema_id,
            "opcowner": own.owner,
            "opcfamily": 0,
            "opcintype": own.type_oid,
            "opcdefault": False,
            "opckeytype": 0,
        }
    for extension, place, each in _classes(view):
        yield {
            "oid": _oid(extension.name, PG_OPCLASS, place),
            "opcmethod": method_oid(view, each.method),
            "opcname": each.name,
            "opcnamespace": extension.home_id or PG_CATALOG_ID,
            "opcowner": extension.owner,
            "opcfamily": _oid(extension.name, PG_OPFAMILY, place),
            "opcintype": _type_oid(view, extension, each.type),
            "opcdefault": each.is_default,
            "opckeytype": _stored_oid(view, extension, each.name),
        }


@system_table("pg_amop")
def pg_amop(view: CatalogView) -> Iterator[Record]:
    """List the operators of classes; that of a user's class has the class's OID."""
    yield from static_rows("pg_amop")
    for own in view.defined(HashClass):
        if own.operator_id:
            yield {
                "oid": own.id,
                "amopfamily": 0,
                "amoplefttype": own.type_oid,
                "amoprighttype": own.type_oid,
                "amopstrategy": 1,
                "amoppurpose": "s",
                "amopopr": own.operator_id,
                "amopmethod": METHOD_OIDS["hash"],
                "amopsortfamily": 0,
            }


def support_functions(own: HashClass) -> Iterator[Record]:
    """Yield a user's class's rows of pg_amproc."""
    functions = (1, own.function_id, own.id + _UNSEEDED_OFFSET), (2, own.seeded_id, own.id)
    for number, function_id, oid in functions:
        if function_id:
            yield {
                "oid": oid,
                "amprocfamily": 0,
                "amproclefttype": own.type_oid,
                "amprocrighttype": own.type_oid,
                "amprocnum": number,
                "amproc": function_id,
            }


@system_table("pg_amproc")
def pg_amproc(view: CatalogView) -> Iterator[Record]:
    """List the functions of users' classes."""
    for own in view.defined(HashClass):
        yield from support_functions(own)


def _type_oid(view: CatalogView, extension: Extension, name: str) -> int:
    if (built_in := type_by_name(name)) is not None:
        return built_in.oid
    own = view.snapshot.user_type(extension.home_id, name.removeprefix("_"))
    return 0 if own is None else own.array_id if name.startswith("_") else own.id
