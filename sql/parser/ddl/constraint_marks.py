"""What may follow a constraint: DEFERRABLE, NOT VALID, NO INHERIT, NOT ENFORCED and their like.

Source: PostgreSQL docs, "CREATE TABLE", "ALTER TABLE".
"""

from typing import Final, NamedTuple

from msgspec.structs import replace

from sql.ast.ddl import (
    CheckConstraint,
    ColumnConstraint,
    ForeignKeyConstraint,
    TableConstraint,
    UniqueConstraint,
)
from sql.errors import FeatureNotSupported, InvalidObjectDefinition
from sql.parser.cursor import TokenCursor
from sql.span import Span

_MARKS: Final = {
    "DEFERRABLE": ("deferrable", True),
    "NOT DEFERRABLE": ("deferrable", False),
    "INITIALLY DEFERRED": ("initially_deferred", True),
    "INITIALLY IMMEDIATE": ("initially_deferred", False),
    "NOT VALID": ("not_valid", True),
    "NO INHERIT": ("no_inherit", True),
    "NOT ENFORCED": ("enforced", False),
    "ENFORCED": ("enforced", True),
}
"""The field of a constraint that each sets, and its value."""
_SECOND_WORDS: Final[dict[str, tuple[str, ...]]] = {
    "deferrable": (),
    "enforced": (),
    "initially": ("deferred", "immediate"),
    "not": ("deferrable", "valid", "enforced"),
    "no": ("inherit",),
}
_MUST_BE_DEFERRABLE: Final = "constraint declared INITIALLY DEFERRED must be DEFERRABLE"


class Marks(NamedTuple):
    """The marks behind a table constraint, as fields, and their first word."""

    fields: dict[str, bool]
    span: Span


def _mark(cursor: TokenCursor) -> str:
    words = cursor.expect_any(tuple(_SECOND_WORDS))
    if following := _SECOND_WORDS[words]:
        words += " " + cursor.expect_any(following)
    return words.upper()


def parse_marks(cursor: TokenCursor) -> Marks:
    """ConstraintAttributeSpec."""
    fields: dict[str, bool] = {}
    span = cursor.token_span(cursor.pos)
    while cursor.kinds[cursor.pos] in _SECOND_WORDS:
        at = cursor.pos
        field, value = _MARKS[_mark(cursor)]
        if fields.setdefault(field, value) != value:
            raise cursor.error_at("conflicting constraint properties", at)
        if fields.get("initially_deferred") and fields.get("deferrable") is False:
            raise cursor.error_at(_MUST_BE_DEFERRABLE, at)
    if fields.get("initially_deferred"):
        fields["deferrable"] = True
    return Marks(fields, span)


def allowed_marks(marks: Marks, kind: str, allowed: tuple[str, ...]) -> dict[str, bool]:
    """Return the fields that a kind of constraint has; 0A000 for a mark that it cannot have."""
    for words in ("DEFERRABLE", "NOT VALID", "NO INHERIT", "NOT ENFORCED", "ENFORCED"):
        field, value = _MARKS[words]
        if field not in allowed and marks.fields.get(field) == value:
            message = f"{kind} constraints cannot be marked {words}"
            if field == "enforced" or kind == "NOT NULL":
                raise FeatureNotSupported(message, span=marks.span)
            raise FeatureNotSupported(message).in_18(span=marks.span)
    return {field: value for field, value in marks.fields.items() if field in allowed}


def with_marks(cursor: TokenCursor, constraint: TableConstraint, kind: str) -> TableConstraint:
    """Parse the marks behind a table constraint; ``kind`` is what messages call it."""
    fields = allowed_marks(parse_marks(cursor), kind, constraint.__struct_fields__)
    return replace(constraint, **fields)


def at_column_mark(cursor: TokenCursor) -> bool:
    """Tell whether a mark follows that may stand behind a constraint of a column."""
    word = cursor.kinds[cursor.pos]
    if word == "not":
        return cursor.kinds[cursor.pos + 1] in ("deferrable", "enforced")
    return word in ("deferrable", "enforced", "initially")


def with_column_mark(
    cursor: TokenCursor, last: ColumnConstraint | None, *, is_domain: bool
) -> ColumnConstraint:
    """Parse such a mark, and apply it to the constraint before it."""
    at = cursor.pos
    words = _mark(cursor)
    field, value = _MARKS[words]
    if is_domain:
        what = "enforceability" if field == "enforced" else "deferrability"
        error = InvalidObjectDefinition if field == "enforced" else FeatureNotSupported
        raise error(
            f"specifying constraint {what} not supported for domains", span=cursor.token_span(at)
        )
    if field == "enforced" and isinstance(last, CheckConstraint | ForeignKeyConstraint):
        if last.enforced is not None:
            raise cursor.error_at("multiple ENFORCED/NOT ENFORCED clauses not allowed", at)
        return replace(last, enforced=value)
    if field == "enforced" or not isinstance(last, UniqueConstraint | ForeignKeyConstraint):
        raise cursor.error_at(f"misplaced {words} clause", at)
    if field == "initially_deferred":
        return replace(last, deferrable=True, initially_deferred=True) if value else last
    if last.deferrable and value:
        raise cursor.error_at("multiple DEFERRABLE/NOT DEFERRABLE clauses not allowed", at)
    if last.initially_deferred:
        raise cursor.error_at(_MUST_BE_DEFERRABLE, at)
    return replace(last, deferrable=value)
