"""Configurations and dictionaries, made ready once for as long as their descriptors stay."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, Generic, NamedTuple, TypeVar

from sql.catalog.base import FIRST_USER_ID
from sql.catalog.descriptors.text_search import (
    TextSearchConfiguration,
    TextSearchDictionary,
    TextSearchTemplate,
    built_in_objects,
)
from sql.catalog.lookup.text_search_names import ObjectT, object_named
from sql.catalog.packaging.modules import load_module
from sql.errors import FeatureNotSupported, InternalError, InvalidParameterValue
from sql.functions.naming.reg import split_name
from sql.functions.text_search.analyzer import Analyzer
from sql.functions.text_search.dictionaries import Dictionary, Simple, Snowball, Synonym
from sql.functions.text_search.ispell import Ispell
from sql.functions.text_search.thesaurus import Thesaurus

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable
    from typing import Protocol

    from sql.catalog.base import Descriptor
    from sql.catalog.catalog import Catalog
    from sql.catalog.descriptors.text_search import DictionaryOption

    class HasCatalog(Protocol):
        """Asked only about users' objects: an index's expression has to fetch its catalog."""

        @property
        def catalog(self) -> Catalog:
            """The catalog."""


LOADED_MAX: Final = 64
"""Configurations, and dictionaries, that a process keeps."""
_THESAURUS_LEXIZE_ID: Final = 3741
_TEMPLATES: Final[dict[int, Callable[[Iterable[DictionaryOption]], Dictionary]]] = {
    3726: Simple,
    3729: Synonym,
    3732: Ispell,
    13149: Snowball,
}
"""By the OID of their LEXIZE function."""
_Value = TypeVar("_Value")


class _Loaded(NamedTuple, Generic[_Value]):
    value: _Value
    sources: list[Descriptor]
    """The users' objects that it was made of."""


_analyzers: Final[dict[int, _Loaded[Analyzer]]] = {}
_dictionaries: Final[dict[int, _Loaded[Dictionary]]] = {}


def analyzer_of(context: HasCatalog, oid: int) -> Analyzer:
    """Return a configuration's analyzer."""
    found = _analyzers.get(oid)
    if found is None or (found.sources and not _is_current(context, found.sources)):
        sources: list[Descriptor] = []
        mapping = _described(context, TextSearchConfiguration, oid, sources).mapping
        by_type = {
            token_type: [_dictionary(context, each, sources) for each in ids]
            for token_type, ids in mapping.items()
        }
        distinct = list({each.id: each for each in sources}.values())
        found = _kept(_analyzers, oid, _Loaded(Analyzer(by_type), distinct))
    return found.value


def dictionary_of(context: HasCatalog, oid: int) -> Dictionary:
    """Return a dictionary; its files are read the first time, and again after ALTER."""
    return _dictionary(context, oid, [])


def _dictionary(context: HasCatalog, oid: int, sources: list[Descriptor]) -> Dictionary:
    found = _dictionaries.get(oid)
    if found is None or not _is_current(context, found.sources):
        own: list[Descriptor] = []
        made = _made(context, _described(context, TextSearchDictionary, oid, own), own)
        found = _kept(_dictionaries, oid, _Loaded(made, own))
    sources += found.sources
    return found.value


def _made(
    context: HasCatalog, described: TextSearchDictionary, sources: list[Descriptor]
) -> Dictionary:
    def inner(name: str) -> Dictionary:
        found = object_named(context.catalog, TextSearchDictionary, split_name(name))
        if _template_of(context, found).lexize_id == _THESAURUS_LEXIZE_ID:
            raise InvalidParameterValue("a thesaurus cannot be the subdictionary of a thesaurus")
        return _dictionary(context, found.id, sources)

    template = _template_of(context, described)
    if template.lexize_id == _THESAURUS_LEXIZE_ID:
        return Thesaurus(described.options, inner)
    if template.lexize_id in _TEMPLATES:
        return _TEMPLATES[template.lexize_id](described.options)
    init = context.catalog.snapshot.routine(template.init_id)
    if init is None or not init.library:
        raise FeatureNotSupported(f'text search template "{template.name}" is not supported')
    made = load_module(init.library).find(init.source).code(described.options)
    assert isinstance(made, Dictionary), init.name
    return made


def _template_of(context: HasCatalog, described: TextSearchDictionary) -> TextSearchTemplate:
    return _described(context, TextSearchTemplate, described.template_id, [])


def _described(
    context: HasCatalog, kind: type[ObjectT], oid: int, sources: list[Descriptor]
) -> ObjectT:
    is_users = oid >= FIRST_USER_ID
    found = context.catalog.snapshot.get(oid) if is_users else built_in_objects().get(oid)
    if not isinstance(found, kind):
        raise InternalError(f"cache lookup failed for {kind.NAMES} {oid}")
    if is_users:
        sources.append(found)
    return found


def _is_current(context: HasCatalog, sources: list[Descriptor]) -> bool:
    return all(context.catalog.snapshot.get(each.id) is each for each in sources)


def _kept(kept: dict[int, _Loaded[_Value]], oid: int, loaded: _Loaded[_Value]) -> _Loaded[_Value]:
    if oid not in kept and len(kept) >= LOADED_MAX:
        del kept[next(iter(kept))]
    kept[oid] = loaded
    return loaded
