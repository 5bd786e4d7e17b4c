"""Says what a Parquet file holds that its table does not keep in the same form."""

from __future__ import annotations

import contextlib
import json
from typing import TYPE_CHECKING, Any, Final

import pyarrow as pa

from nodedb.cli.importer.findings import excerpt
from nodedb.cli.importer.tables.parquet_values import sql_type
from nodedb.parquet.annotations import SPARK_SCHEMA, child_fields, extension_of
from nodedb.parquet.times import PERIODS, mark_of

if TYPE_CHECKING:
    from collections.abc import Iterator

VARIANT: Final = "VARIANT"
_ENCODED: Final = ("BSON", "Geometry", "Geography", "Undefined")
_JULIAN: Final = {b"org.apache.spark.legacyDateTime", b"org.apache.spark.legacyINT96"}


def encoded_columns(file: Any) -> dict[str, str]:
    """Return the columns whose bytes have a format of their own, with that format's name."""
    found, metadata, leaves = {}, file.metadata.metadata or {}, iter(file.schema)
    has_variants = "(Variant" in str(file.schema) or b'"variant"' in metadata.get(SPARK_SCHEMA, b"")
    for field in file.schema_arrow:
        for inner in _within(field):
            if names := {child.name for child in child_fields(inner.type)}:
                if has_variants and {"metadata"} < names <= {"metadata", "value", "typed_value"}:
                    found[field.name] = VARIANT
            elif (logical := str(next(leaves).logical_type)).startswith(_ENCODED):
                found.setdefault(field.name, excerpt(logical))
    with contextlib.suppress(AttributeError, KeyError, TypeError, ValueError):
        for label, geometry in json.loads(metadata[b"geo"])["columns"].items():
            found[label] = f"geometry ({geometry['encoding']})"
    return found


def table_remarks(schema: Any) -> Iterator[str]:
    """Yield the remarks on a file's metadata."""
    metadata = schema.metadata or {}
    if (attributes := metadata.get(b"PANDAS_ATTRS", b"{}")) != b"{}":
        yield f"the attrs of pandas are not kept: {excerpt(attributes.decode(errors='replace'))}"
    is_old_spark = metadata.get(b"org.apache.spark.version", b"").startswith(b"2.")
    if is_old_spark or not _JULIAN.isdisjoint(metadata):
        yield (
            "Spark has written it in its legacy calendar, so dates before 1582-10-15 and "
            "timestamps before 1900 may differ from those that Spark shows"
        )


def column_remarks(field: Any) -> Iterator[str]:
    """Yield the remarks on a column's type, and on the types within it."""
    if sql_type(field.type) == "jsonb":
        yield f"its {str(field.type).partition('<')[0]} values become jsonb"
    for inner in _within(field):
        arrow, (extension, parameters) = inner.type, extension_of(inner)
        if (zone := getattr(arrow, "tz", None)) not in (None, "UTC", "+00:00"):
            yield f"timestamptz stores its instants, but not the time zone {zone}"
        if getattr(arrow, "ordered", False):
            yield "the order of its categories is not kept"
        if mark := mark_of(arrow):
            if mark in PERIODS:
                yield f"each period of pandas ({mark}) becomes its first day"
        elif extension:
            yield f"{excerpt(f'{extension} {parameters}', 80)} is kept as it is stored, as {arrow}"
        elif isinstance(arrow, pa.BaseExtensionType) and sql_type(arrow) not in ("uuid", "json"):
            yield f"{arrow} becomes {sql_type(arrow)}"


def _within(field: Any) -> Iterator[Any]:
    yield field
    for child in child_fields(field.type):
        yield from _within(child)
