"""Describes an object as the system tables list it.

A snapshot that only reads lists the definitions of its own time. ``pg_dump`` takes OIDs from those
lists and asks for their texts, so the texts have to be of the same time: a policy that has been
dropped since would otherwise be dumped without its condition. A dump also has the session's
``standard_conforming_strings``, so constants are written for that.
"""

from __future__ import annotations

import re
from typing import TYPE_CHECKING, Any, Final, TypeVar

from sql.functions.implementation import register

if TYPE_CHECKING:
    from collections.abc import Callable

    from sql.functions.context import ExecutionContext

_FunctionT = TypeVar("_FunctionT", bound="Callable[..., Any]")
_QUOTED: Final = re.compile(r"""(\$\w*\$).*?\1|"[^"]*"|\bE(?:'[^']*')+|('[^']*')""", re.DOTALL)
"""A routine's body, a name, an escape string, or as the second group a plain constant."""


def listed_context(context: ExecutionContext) -> ExecutionContext:
    """Return the context with the catalog that the system tables list."""
    found: ExecutionContext | None = context.cache.get(listed_context)
    if found is None:
        older, catalog = context.session.listed_catalog(), context.catalog
        if older is None or older is catalog.all_databases:
            return context
        found = context.cache[listed_context] = context.over(catalog.over(older))
    return found


def _for_reader(context: ExecutionContext, text: str) -> str:
    """Double the backslashes of a text's constants for a session that takes them for escapes."""
    if context.session.get_setting("standard_conforming_strings") == "on":
        return text
    return _QUOTED.sub(lambda found: found[0].replace("\\", "\\\\") if found[2] else found[0], text)


def as_listed(describe: Callable[..., Any]) -> Callable[..., Any]:
    """Have a function look in the listed catalog, and in the newest for a younger object."""

    def described(context: ExecutionContext, *arguments: Any) -> Any:
        listed = listed_context(context)
        found = describe(listed, *arguments)
        if not found and listed is not context:
            found = describe(context, *arguments)
        return _for_reader(context, found) if type(found) is str and "\\" in found else found

    return described


def describes(*signatures: str) -> Callable[[_FunctionT], _FunctionT]:
    """Decorate the implementation of such functions, as ``implements`` does."""

    def decorate(function: _FunctionT) -> _FunctionT:
        for signature in signatures:
            register(signature, as_listed(function), context=True)
        return function

    return decorate
