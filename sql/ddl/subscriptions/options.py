"""The options and the list of publications in a statement about a subscription."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final

from sql.catalog.options.slot_names import check_slot_name
from sql.ddl.clauses.definition_items import DefinitionItems
from sql.errors import DuplicateObject, FeatureNotSupported, InvalidParameterValue, SqlSyntaxError
from sql.types.scalar_text import pg_lsn_in

if TYPE_CHECKING:
    from collections.abc import Container

    from sql.ast.routines import DefinitionItem
    from sql.ddl.environment import DdlEnvironment
    from sql.ddl.services import DdlSettings

STORED_OPTIONS: Final = (
    "slot_name",
    "binary",
    "streaming",
    "synchronous_commit",
    "disable_on_error",
    "password_required",
    "run_as_owner",
    "failover",
    "origin",
)
"""Those that ALTER SUBSCRIPTION can set. Each is a field of the descriptor."""


def read_options(
    env: DdlEnvironment, given: tuple[DefinitionItem, ...], allowed: Container[str]
) -> dict[str, Any]:
    """Return the checked values of the options that a statement gives."""
    options = {}
    for item in given:
        if item.name not in allowed:
            raise SqlSyntaxError(f'unrecognized subscription parameter: "{item.name}"')
        if item.name in options:
            raise SqlSyntaxError("conflicting or redundant options", span=item.span)
        options[item.name] = _value(env.settings, DefinitionItems(env, (item,), {}), item.name)
    if options.pop("two_phase", False):
        raise FeatureNotSupported(
            "two_phase is not supported",
            hint="Without it, a prepared transaction is applied when the publisher commits it.",
        )
    return options


def require_distinct(publications: tuple[str, ...]) -> None:
    """Raise 42710 if a list names a publication twice."""
    seen = set()
    for name in publications:
        if name in seen:
            raise DuplicateObject(f'publication name "{name}" used more than once')
        seen.add(name)


def _value(settings: DdlSettings, items: DefinitionItems, name: str) -> object:
    match name:
        case "slot_name":
            return _slot_name(items.text(name))
        case "synchronous_commit":
            _, text = settings.stored_setting(name, (items.text(name),))
            return text
        case "streaming":
            return _streaming(items)
        case "origin":
            return _origin(items.text(name))
        case "lsn":
            return _lsn(items.text(name))
        case _:
            return items.flag(name)


def _slot_name(text: str) -> str | None:
    if text == "none":
        return None
    check_slot_name(text)
    return text


def _streaming(items: DefinitionItems) -> str:
    try:
        return "on" if items.flag("streaming") else "off"
    except SqlSyntaxError as error:
        if items.text("streaming").lower() == "parallel":
            return "parallel"
        raise error.in_18(message=f'{error.message} or "parallel"') from None


def _origin(text: str) -> str:
    if text.lower() not in ("none", "any"):
        raise InvalidParameterValue(f'unrecognized origin value: "{text}"')
    return text.lower()


def _lsn(text: str) -> int:
    if text == "none":
        return 0
    if not (lsn := pg_lsn_in(text)):
        raise InvalidParameterValue(f"invalid WAL location (LSN): {text}")
    return lsn
