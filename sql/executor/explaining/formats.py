"""EXPLAIN's formats for programs: JSON, YAML and XML, laid out as PostgreSQL does.

Source: PostgreSQL docs, "EXPLAIN"; the layout as PostgreSQL 15 gives it.
"""

from __future__ import annotations

import json
from functools import partial
from html import escape
from typing import TYPE_CHECKING, Any, Final

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

Properties = dict[str, Any]
"""Scalars, lists of texts, and further properties: alone, or a list of them ("Plans")."""
_NAMESPACE: Final = "http://www.postgresql.org/2009/explain"

_escape = partial(escape, quote=False)


def json_lines(query: Properties) -> list[str]:
    """Return the lines of JSON."""
    return json.dumps([query], indent=2).split("\n")


def yaml_lines(query: Properties) -> list[str]:
    """Return the lines of YAML."""
    lines = list(_yaml(query, "  "))
    return ["- " + lines[0][2:], *lines[1:]]


def _yaml(properties: Properties, margin: str) -> Iterator[str]:
    for name, value in properties.items():
        if isinstance(value, dict):
            yield f"{margin}{name}: "
            yield from _yaml(value, margin + "  ")
        elif isinstance(value, list):
            yield f"{margin}{name}: "
            for item in value:
                if isinstance(item, dict):
                    first, *others = _yaml(item, margin + "    ")
                    yield f"{margin}  - {first.lstrip()}"
                    yield from others
                else:
                    yield f"{margin}  - {json.dumps(item)}"
        else:
            yield f"{margin}{name}: {_scalar(name, value, json.dumps)}"


def xml_lines(query: Properties) -> list[str]:
    """Return the lines of XML."""
    body = _xml(query, "    ")
    return [f'<explain xmlns="{_NAMESPACE}">', "  <Query>", *body, "  </Query>", "</explain>"]


def _xml(properties: Properties, margin: str) -> Iterator[str]:
    for name, value in properties.items():
        tag = name.replace(" ", "-").replace("/", "-")
        if not isinstance(value, (dict, list)):
            yield f"{margin}<{tag}>{_scalar(name, value, _escape)}</{tag}>"
            continue
        yield f"{margin}<{tag}>"
        if isinstance(value, dict):
            yield from _xml(value, margin + "  ")
        else:
            for item in value:
                if isinstance(item, dict):
                    yield from _xml({tag.removesuffix("s"): item}, margin + "  ")
                else:
                    yield f"{margin}  <Item>{_escape(str(item))}</Item>"
        yield f"{margin}</{tag}>"


def _scalar(name: str, value: Any, write: Callable[[str], str]) -> str:
    if isinstance(value, bool):
        return str(value).lower()
    if isinstance(value, float):
        return f"{value:.3f}" if "Time" in name else f"{value:.2f}"
    return write(value) if isinstance(value, str) else str(value)


WRITERS: Final = {"json": json_lines, "yaml": yaml_lines, "xml": xml_lines}


def single_lines(form: str, query: Properties) -> list[str]:
    """Return the lines of one query by itself, which is in no list, as auto_explain logs it."""
    lines = WRITERS[form](query)
    match form:
        case "json":
            return [line[2:] for line in lines[1:-1]]
        case "xml":
            return [lines[0], *(line[2:] for line in lines[2:-2]), lines[-1]]
        case _:
            return [line[2:] for line in lines]


def changed_texts(properties: Properties, change: Callable[[str], str]) -> Properties:
    """Return properties with all their texts changed."""

    def changed(value: Any) -> Any:
        if isinstance(value, dict):
            return changed_texts(value, change)
        if isinstance(value, list):
            return [changed(item) for item in value]
        return change(value) if isinstance(value, str) else value

    return {name: changed(value) for name, value in properties.items()}
