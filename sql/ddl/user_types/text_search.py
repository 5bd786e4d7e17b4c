"""CREATE and ALTER TEXT SEARCH CONFIGURATION, DICTIONARY, TEMPLATE and PARSER.

Source: PostgreSQL docs, the statements of that name.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final

from msgspec.structs import replace

from sql.ast.text_search import (
    AlterTextSearchDictionary,
    AlterTextSearchMapping,
    CreateTextSearchObject,
)
from sql.catalog.descriptors.text_search import (
    DEFAULT_PARSER_ID,
    KINDS,
    DictionaryOption,
    TextSearchConfiguration,
    TextSearchDictionary,
    TextSearchParser,
    TextSearchTemplate,
    built_in_objects,
)
from sql.catalog.lookup.text_search_names import ObjectT, name_parts, object_in, object_named
from sql.ddl.clauses.definition_items import DefinitionItems
from sql.ddl.naming.objects import creation_schema, require_changeable, skip_missing
from sql.ddl.naming.routine_names import find_function
from sql.errors import (
    FeatureNotSupported,
    InsufficientPrivilege,
    InvalidObjectDefinition,
    InvalidParameterValue,
    SqlSyntaxError,
    UndefinedObject,
    UniqueViolation,
)
from sql.functions.text_search.loading import dictionary_of
from sql.functions.text_search.parser import TYPE_OF
from sql.types.catalog import INT4, INTERNAL, TSQUERY
from sql.versions import Change

if TYPE_CHECKING:
    from collections.abc import Container, Iterable, Mapping

    from sql.ast.query import QualifiedName
    from sql.ast.text_search import TextSearchItem
    from sql.ddl.environment import DdlCatalog, DdlEnvironment, Handlers

_CATALOGS: Final = {
    "configuration": ("pg_ts_config", "cfg"),
    "dictionary": ("pg_ts_dict", "dict"),
    "parser": ("pg_ts_parser", "prs"),
    "template": ("pg_ts_template", "tmpl"),
}
_PARSER_FUNCTIONS: Final = {
    "start": (INTERNAL.oid, INT4.oid),
    "gettoken": (INTERNAL.oid,) * 3,
    "end": (INTERNAL.oid,),
    "headline": (INTERNAL.oid, INTERNAL.oid, TSQUERY.oid),
    "lextypes": (INTERNAL.oid,),
}
_TEMPLATE_FUNCTIONS: Final = {"init": (INTERNAL.oid,), "lexize": (INTERNAL.oid,) * 4}


def _find(env: DdlCatalog, kind: type[ObjectT], name: QualifiedName) -> ObjectT:
    return object_named(env.catalog, kind, name_parts(name))


async def create_object(env: DdlEnvironment, statement: CreateTextSearchObject) -> None:
    """CREATE TEXT SEARCH."""
    word, name = statement.kind.rpartition(" ")[2], statement.name.name
    if word in ("parser", "template") and not env.catalog.is_superuser:
        raise InsufficientPrivilege(f"must be superuser to create {statement.kind}s")
    schema_id = creation_schema(env, statement.name)
    kind, fields = KINDS[statement.kind], _FIELDS[word](env, statement.items)
    made = kind(
        id=env.overlay.allocate_id(),
        name=name,
        owner=env.catalog.user_id,
        schema_id=schema_id,
        **fields,
    )
    if object_in(env.catalog, kind, schema_id, name) is not None:
        catalog, prefix = _CATALOGS[word]
        key = {f"{prefix}name": name, f"{prefix}namespace": schema_id}
        raise _duplicate(catalog, f"{catalog}_{prefix}name_index", key)
    env.overlay.put(made)
    if isinstance(made, TextSearchDictionary):
        dictionary_of(env, made.id)  # Its template checks the options.


def _duplicate(catalog: str, index: str, key: Mapping[str, object]) -> UniqueViolation:
    """Return what PostgreSQL answers, which leaves it to its catalog's index; scripts catch it."""
    return UniqueViolation(
        f'duplicate key value violates unique constraint "{index}"',
        detail=f"Key ({', '.join(key)})=({', '.join(map(str, key.values()))}) already exists.",
        schema="pg_catalog",
        table=catalog,
        constraint=index,
    )


def _known_items(
    env: DdlEnvironment, given: Iterable[TextSearchItem], word: str, known: Container[str]
) -> DefinitionItems:
    items = [each.item for each in given]
    for item in items:
        if item.name not in known:
            raise SqlSyntaxError(f'text search {word} parameter "{item.name}" not recognized')
    return DefinitionItems(env, items, {})


def _configuration(env: DdlEnvironment, given: Iterable[TextSearchItem]) -> dict[str, Any]:
    items = _known_items(env, given, "configuration", ("parser", "copy"))
    if "copy" not in items:
        if "parser" not in items:
            raise InvalidObjectDefinition("text search parser is required")
        return {"parser_id": _find(env, TextSearchParser, items.name("parser")).id}
    source = _find(env, TextSearchConfiguration, items.name("copy"))
    if "parser" in items:
        raise SqlSyntaxError("cannot specify both PARSER and COPY options")
    return {name: getattr(source, name) for name in ("parser_id", "token_types", "dictionary_ids")}


def _dictionary(env: DdlEnvironment, given: Iterable[TextSearchItem]) -> dict[str, Any]:
    items = DefinitionItems(env, (each.item for each in given), {})
    if "template" not in items:
        raise InvalidObjectDefinition("text search template is required")
    return {
        "template_id": _find(env, TextSearchTemplate, items.name("template")).id,
        "options": tuple(_option(env, each) for each in given if each.item.name != "template"),
    }


def _option(env: DdlEnvironment, given: TextSearchItem) -> DictionaryOption:
    name = given.item.name
    value = DefinitionItems(env, (given.item,), {}).text(name)
    is_standard = (name.lower(), value) == ("rules", "unaccent")
    is_newer = is_standard and Change.UNACCENT_RULES in env.catalog.postgres.changes
    return DictionaryOption(name, value, given.is_number, is_newer)


def _function_ids(
    env: DdlEnvironment,
    given: Iterable[TextSearchItem],
    word: str,
    signatures: dict[str, tuple[int, ...]],
) -> tuple[int, ...]:
    items = _known_items(env, given, word, signatures)
    ids = {
        key: find_function(env, items.name(key), signature).id if key in items else 0
        for key, signature in signatures.items()
    }
    for key, oid in ids.items():
        if not oid and key not in ("headline", "init"):
            raise InvalidObjectDefinition(f"text search {word} {key} method is required")
    return tuple(ids.values())


def _template(env: DdlEnvironment, given: Iterable[TextSearchItem]) -> dict[str, Any]:
    init_id, lexize_id = _function_ids(env, given, "template", _TEMPLATE_FUNCTIONS)
    return {"init_id": init_id, "lexize_id": lexize_id}


def _parser(env: DdlEnvironment, given: Iterable[TextSearchItem]) -> dict[str, Any]:
    ids = _function_ids(env, given, "parser", _PARSER_FUNCTIONS)
    default = built_in_objects()[DEFAULT_PARSER_ID]
    assert isinstance(default, TextSearchParser)
    if any(oid not in (0, own) for oid, own in zip(ids, default.function_ids, strict=True)):
        raise FeatureNotSupported("a text search parser must have the default parser's functions")
    return {"function_ids": ids}


_FIELDS: Final = {
    "configuration": _configuration,
    "dictionary": _dictionary,
    "parser": _parser,
    "template": _template,
}


async def alter_dictionary(env: DdlEnvironment, statement: AlterTextSearchDictionary) -> None:
    """ALTER TEXT SEARCH DICTIONARY: its options; every node reads its files again."""
    found = _find(env, TextSearchDictionary, statement.name)
    require_changeable(env, found)
    options = list(found.options)
    for given in statement.items:
        options = [each for each in options if each.name != given.item.name]
        if given.item.value is not None:
            options.append(_option(env, given))
    env.overlay.put(replace(found, options=tuple(options)))
    dictionary_of(env, found.id)


async def alter_mapping(env: DdlCatalog, statement: AlterTextSearchMapping) -> None:
    """ALTER TEXT SEARCH CONFIGURATION: the dictionaries of some types of tokens."""
    found = _find(env, TextSearchConfiguration, statement.name)
    require_changeable(env, found)
    mapping = found.mapping
    for alias in statement.token_types:
        if alias not in TYPE_OF:
            raise InvalidParameterValue(f'token type "{alias}" does not exist')
    types = {TYPE_OF[alias]: alias for alias in statement.token_types}
    ids = [_find(env, TextSearchDictionary, name).id for name in statement.dictionaries]
    if statement.action == "replace":
        for each in mapping.keys() & (types or mapping).keys():
            mapping[each] = [ids[1] if oid == ids[0] else oid for oid in mapping[each]]
    elif statement.action == "drop":
        _drop_mappings(env, mapping, types, if_exists=statement.if_exists)
    elif statement.action == "add" and (taken := [each for each in types if each in mapping]):
        key = {"mapcfg": found.id, "maptokentype": taken[0], "mapseqno": 1}
        raise _duplicate("pg_ts_config_map", "pg_ts_config_map_index", key)
    else:
        mapping |= dict.fromkeys(types, ids)
    token_types = tuple(each for each in sorted(mapping) for _ in mapping[each])
    dictionary_ids = tuple(oid for each in sorted(mapping) for oid in mapping[each])
    env.overlay.put(replace(found, token_types=token_types, dictionary_ids=dictionary_ids))


def _drop_mappings(
    env: DdlCatalog, mapping: dict[int, list[int]], types: dict[int, str], *, if_exists: bool
) -> None:
    for token_type, alias in types.items():
        if mapping.pop(token_type, None) is None:
            shown = f'mapping for token type "{alias}"'
            if not if_exists:
                raise UndefinedObject(f"{shown} does not exist")
            skip_missing(env, shown)


HANDLERS: Final[Handlers] = {
    CreateTextSearchObject: create_object,
    AlterTextSearchDictionary: alter_dictionary,
    AlterTextSearchMapping: alter_mapping,
}
