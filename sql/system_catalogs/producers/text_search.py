"""The catalogs of text search.

Source: PostgreSQL docs, "pg_ts_config" and the four that follow it.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from sql.ast.deparse_names import quote_identifier, quote_literal
from sql.catalog.descriptors.text_search import (
    TextSearchConfiguration,
    TextSearchDictionary,
    TextSearchParser,
    TextSearchTemplate,
    listed_objects,
)
from sql.system_catalogs.registry import Record, system_table

if TYPE_CHECKING:
    from collections.abc import Iterator

    from sql.catalog.lookup.text_search_names import ObjectT
    from sql.system_catalogs.catalog_view import CatalogView

_PARSER_COLUMNS: Final = ("prsstart", "prstoken", "prsend", "prsheadline", "prslextype")


def _all(view: CatalogView, kind: type[ObjectT]) -> list[ObjectT]:
    built_in = () if view.is_part else listed_objects(view.postgres)
    return [each for each in (*built_in, *view.definitions) if isinstance(each, kind)]


@system_table("pg_ts_config")
def pg_ts_config(view: CatalogView) -> Iterator[Record]:
    """List the configurations."""
    for each in _all(view, TextSearchConfiguration):
        yield {
            "oid": each.id,
            "cfgname": each.name,
            "cfgnamespace": each.schema_id,
            "cfgowner": each.owner,
            "cfgparser": each.parser_id,
        }


@system_table("pg_ts_config_map")
def pg_ts_config_map(view: CatalogView) -> Iterator[Record]:
    """List each configuration's dictionaries for each type of token."""
    for each in _all(view, TextSearchConfiguration):
        for token_type, ids in each.mapping.items():
            for number, oid in enumerate(ids, 1):
                yield {
                    "mapcfg": each.id,
                    "maptokentype": token_type,
                    "mapseqno": number,
                    "mapdict": oid,
                }


@system_table("pg_ts_dict")
def pg_ts_dict(view: CatalogView) -> Iterator[Record]:
    """List the dictionaries."""
    for each in _all(view, TextSearchDictionary):
        options = (
            f"{quote_identifier(o.name)} = {o.value if o.is_number else quote_literal(o.value)}"
            for o in each.options
        )
        yield {
            "oid": each.id,
            "dictname": each.name,
            "dictnamespace": each.schema_id,
            "dictowner": each.owner,
            "dicttemplate": each.template_id,
            "dictinitoption": ", ".join(options) or None,
        }


@system_table("pg_ts_parser")
def pg_ts_parser(view: CatalogView) -> Iterator[Record]:
    """List the parsers."""
    for each in _all(view, TextSearchParser):
        functions = dict(zip(_PARSER_COLUMNS, each.function_ids, strict=True))
        yield {"oid": each.id, "prsname": each.name, "prsnamespace": each.schema_id, **functions}


@system_table("pg_ts_template")
def pg_ts_template(view: CatalogView) -> Iterator[Record]:
    """List the templates."""
    for each in _all(view, TextSearchTemplate):
        yield {
            "oid": each.id,
            "tmplname": each.name,
            "tmplnamespace": each.schema_id,
            "tmplinit": each.init_id,
            "tmpllexize": each.lexize_id,
        }
