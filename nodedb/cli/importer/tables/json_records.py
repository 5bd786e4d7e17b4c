"""Makes a table of JSON Lines, of a JSON array of objects, or of GeoJSON's features.

Values stay the bytes that the file has, so no number passes through a float. Source: RFC 7946.
"""

from __future__ import annotations

import codecs
import re
from typing import TYPE_CHECKING, Final

import msgspec

from nodedb.cli.importer.findings import ImportStopped, excerpt

if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import Path

    from nodedb.cli.importer.progress import ImportProgress
    from nodedb.cli.importer.tables.target import ImportedTable

_Members = dict[str, msgspec.Raw]
_Record = dict[tuple[bool, str], bytes]
"""Values by name. A feature's own members are marked, since a property may have the same name."""

_OBJECT: Final = msgspec.json.Decoder(_Members)
_OBJECTS: Final = msgspec.json.Decoder(list[_Members])
_PROPERTIES: Final = msgspec.json.Decoder(_Members | None)
_FAULTS: Final = (msgspec.DecodeError, UnicodeDecodeError, RecursionError)
_BY_FIRST_BYTE: Final = {
    b'"': "text",
    b"t": "boolean",
    b"f": "boolean",
    b"{": "jsonb",
    b"[": "jsonb",
}
_BIGINT: Final = re.compile(rb"-?\d{1,19}")
_AROUND_A_LINE: Final = b" \t\r\n\x1e"
"""RFC 8142 puts a record separator before each feature."""
_GEOMETRY: Final = (True, "geometry")
_AS_GEOMETRY: Final = "it stays GeoJSON; PostGIS's ST_GeomFromGeoJSON makes a geometry of it"


class JsonImport:
    """The import of one file, which is read twice. Raises ImportStopped."""

    def __init__(self, path: Path, table: ImportedTable) -> None:
        self._path = path
        self._table = table
        self._count = 0

    def run(self, progress: ImportProgress) -> None:
        """Create the table and load its rows."""
        table = self._table
        progress.begin(f"examining {table.name}", 0, "", lambda: self._count)
        found = self._survey(progress)
        if not found:
            raise ImportStopped(f"{table.source}: it has no object with a member")
        names = {key: table.add_column(key[1]) for key in found}
        types = {name: self._type_of(name, key, found[key]) for key, name in names.items()}
        if not table.create(types):
            return
        total, self._count = self._count, 0
        progress.begin(f"loading {table.name}", total, "", lambda: self._count)
        table.begin_rows(table.source, types)
        are_json = {key: types[name].lower() in ("json", "jsonb") for key, name in names.items()}
        for number, record in self._records():
            try:
                row = [_text(record.get(key), as_json=each) for key, each in are_json.items()]
            except _FAULTS as error:
                raise self._fault(number, error) from None
            table.add_row(number, row)

    def _survey(self, progress: ImportProgress) -> dict[tuple[bool, str], set[str]]:
        found: dict[tuple[bool, str], set[str]] = {}
        for _, record in self._records():
            for key, value in record.items():
                types = found.setdefault(key, set())
                if value != b"null":
                    types.add(_BY_FIRST_BYTE.get(value[:1]) or _number_type(value))
            progress.show(self._count)
        return found

    def _type_of(self, name: str, key: tuple[bool, str], types: set[str]) -> str:
        if chosen := self._table.chosen_type(name):
            return chosen
        if key == _GEOMETRY:
            self._table.note(0, _AS_GEOMETRY, name)
            return "jsonb"
        if types == {"bigint", "numeric"}:
            return "numeric"
        if len(types) > 1:
            self._table.note(
                0, f"it has {' and '.join(sorted(types))} values, so it is jsonb", name
            )
            return "jsonb"
        return min(types, default="text")

    def _records(self) -> Iterator[tuple[int, _Record]]:
        """Yield the rows, each with its line, or with its place in an array."""
        number = 1
        try:
            for line, members in self._objects():
                number = line
                if _value(members, "type") == b'"FeatureCollection"' and "features" in members:
                    if crs := _value(members, "crs"):
                        shown = excerpt(" ".join(crs.decode().split()))
                        self._table.note(0, f"the file's member crs is not kept: {shown}")
                    for number, feature in enumerate(_OBJECTS.decode(members["features"]), line):
                        self._count += 1
                        yield number, _record(feature)
                else:
                    self._count += 1
                    yield number, _record(members)
        except _FAULTS as error:
            raise self._fault(number, error) from None

    def _objects(self) -> Iterator[tuple[int, _Members]]:
        """Yield the objects of the lines if the first line is one, else those of the whole file."""
        is_first = True
        with self._path.open("rb") as file:
            for number, line in enumerate(file, 1):
                if not (text := line.removeprefix(codecs.BOM_UTF8).strip(_AROUND_A_LINE)):
                    continue
                if is_first and not (text.startswith(b"{") and text.endswith(b"}")):
                    whole = line.removeprefix(codecs.BOM_UTF8) + file.read()
                    is_array = text.startswith(b"[")
                    yield from enumerate(
                        _OBJECTS.decode(whole) if is_array else [_OBJECT.decode(whole)], 1
                    )
                    return
                is_first = False
                try:
                    members = _OBJECT.decode(text)
                except _FAULTS as error:
                    raise self._fault(number, error) from None
                yield number, members

    def _fault(self, number: int, error: Exception) -> ImportStopped:
        return ImportStopped(
            f"{self._table.source}:{number}: it is neither an object in each line nor an array of "
            f"objects, in UTF-8: {error}"
        )


def _value(members: _Members, name: str) -> bytes:
    return bytes(members.get(name, b""))


def _record(members: _Members) -> _Record:
    """Return an object's members, or a GeoJSON feature's properties and other members."""
    if _value(members, "type") != b'"Feature"' or "geometry" not in members:
        return {(False, name): bytes(value) for name, value in members.items()}
    properties = _PROPERTIES.decode(_value(members, "properties") or b"null") or {}
    own = members.keys() - {"type", "properties"}
    return {(False, name): bytes(value) for name, value in properties.items()} | {
        (True, name): bytes(value) for name, value in members.items() if name in own
    }


def _number_type(value: bytes) -> str:
    return "bigint" if _BIGINT.fullmatch(value) and abs(int(value)) < 2**63 else "numeric"


def _text(value: bytes | None, *, as_json: bool) -> str | None:
    if value is None or value == b"null":
        return None
    if value.startswith(b'"') and not as_json:
        return msgspec.json.decode(value, type=str)
    return value.decode()
