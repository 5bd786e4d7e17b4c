"""Texts that are taken for JSON: JSON() and IS JSON.

Source: PostgreSQL docs, "SQL/JSON Testing Functions".
"""

from typing import Final

from sql.errors import (
    DuplicateJsonObjectKeyValue,
    InvalidTextRepresentation,
    UntranslatableCharacter,
)
from sql.functions.json.builders import DUPLICATE_KEY
from sql.functions.json.functions import json_kind
from sql.types.json.text import JsonObject, check_escapes, parse_json, validate_json

_CONTAINERS: Final = {"{": "object", "[": "array"}


def valid_json(text: str) -> str:
    """Return a text that is JSON. Raises 22P02."""
    validate_json(text)
    return text


def unique_json(text: str) -> str:
    """Return a text that is JSON in which no object repeats a key. Raises 22P02, 22P05, 22030."""
    pending = [parse_json(text)]
    check_escapes(text)
    while pending:
        tree = pending.pop()
        if isinstance(tree, JsonObject):
            if len(members := dict(tree)) < len(tree):
                raise DuplicateJsonObjectKeyValue(DUPLICATE_KEY)
            pending += members.values()
        elif isinstance(tree, list):
            pending += tree
    return text


def has_item_type(item_type: str, text: str) -> bool:
    """Tell whether valid JSON is an "object", an "array" or a "scalar"; "" allows all."""
    return not item_type or _CONTAINERS.get(json_kind(text), "scalar") == item_type


def is_json(item_type: str, text: str, *, unique_keys: bool) -> bool:
    """Compute IS JSON."""
    try:
        return has_item_type(item_type, (unique_json if unique_keys else valid_json)(text))
    except (InvalidTextRepresentation, UntranslatableCharacter, DuplicateJsonObjectKeyValue):
        return False
