"""Decides which files are the parts of one table, and which keys their folders give them.

``sales/season=2023/part-0.parquet`` is a part of the table ``sales``, and all its rows have the
key ``season``. Files that a person has named, such as ``orders.csv``, are a table each.
"""

from __future__ import annotations

import itertools
import os
import re
import urllib.parse
from pathlib import Path
from typing import TYPE_CHECKING, Final, NamedTuple

from nodedb.cli.importer.findings import Grade, ImportStopped, SourcePlace

if TYPE_CHECKING:
    from collections.abc import Callable, Hashable, Iterable, Iterator

    from nodedb.cli.importer.files import InputFile
    from nodedb.cli.importer.findings import ImportFindings
    from nodedb.cli.importer.table_options import TableOptions

SEPARATE_HINT: Final = "--separate-files makes a table of each file"
_JOINABLE: Final = ("parquet", "text")
_KEY: Final = re.compile(r"(?s)[^=]+=.*")
_ENDINGS: Final = re.compile(r"(?i)(\.snappy|\.zstd)?\.\w+(\.(gz|bz2|xz|zst|lz4))?$")
_PARQUET_PART: Final = re.compile(r"part[-.]\d.*\.parquet")
_GENERATED: Final = re.compile(
    r"part-([mr]-)?0\d{4}\b|part-\d+-(tid-|[\da-f]{8}-)|[\da-f]{32}-\d+\.|0\d{5}_0(_copy_\d+)?\b"
)
"""How Spark, Hadoop, pandas and Hive name their parts."""
_PART: Final = re.compile(r"part[-.]\d+\.")
_LATER_PART: Final = re.compile(r"part-0*[1-9]\d*")
"""Without a part 0 beside it, ``part-04711`` may be a name that a person has given."""
_NUMBERED: Final = re.compile(r"(?:data|part|chunk|file)?[-_.\d]*|.*[\da-f]{8}(-?[\da-f]{4}){3}.*")
"""Labels that say nothing about a file's rows, such as DuckDB's ``data_0``."""
_NUMBER_OR_ID: Final = re.compile(r"[\da-f]{6,}|\d[^\W_]*|[\W_]")


class DatasetPart(NamedTuple):
    """A file, and the values that its path gives to all its rows."""

    file: InputFile
    keys: dict[str, str | None]


class Dataset(NamedTuple):
    """The files of one table, or a workbook. ``source`` is what messages call them."""

    label: str
    source: str
    parts: list[DatasetPart]

    def separated(self) -> list[Dataset]:
        """Return a table for each part."""
        return [Dataset(_label(part.file), part.file.name, [part]) for part in self.parts]

    def note_joined(self, findings: ImportFindings) -> None:
        """List that several files are one table, unless their names leave no doubt."""
        names = [Path(part.file.name).name for part in self.parts]
        if len(names) > 1 and not all(map(_PARQUET_PART.fullmatch, names)):
            reason = f"they are read as one table; {SEPARATE_HINT}"
            findings.add(Grade.CHANGED, SourcePlace(self.source), f"{len(names):,} files", reason)


class DatasetFinder:
    """Groups table files. ``is_defined`` tells whether a script has made a table for a label."""

    def __init__(
        self, options: TableOptions, findings: ImportFindings, is_defined: Callable[[str], bool]
    ) -> None:
        self._options = options
        self._findings = findings
        self._is_defined = is_defined

    def find(self, files: list[InputFile]) -> list[Dataset]:
        """Return the tables of single files in their order, and then those of folders."""
        if self._options.separates_files:
            return [self._alone(file, has_keys=file.table_format in _JOINABLE) for file in files]
        joinable = [file for file in files if file.table_format in _JOINABLE]
        joined = [
            dataset
            for group in _grouped(joinable, lambda file: (_without_keys(file), file.table_format))
            for dataset in self._joined(group)
        ]
        taken = {part.file for dataset in joined for part in dataset.parts}
        return [self._alone(file) for file in files if file not in taken] + joined

    def _joined(self, files: list[InputFile]) -> Iterator[Dataset]:
        """Yield the tables of parts among files whose folders differ only in keys."""
        depth = _named_depth(files)
        keyed = [file for file in files if _key_folders(file, depth)]
        parts = self._parts([file for file in files if not _key_folders(file, depth)])
        named = [file for file in keyed if not _is_numbered(file)]
        is_spread = len({_folders(file) for file in keyed}) > 1
        is_one_series = bool(self._options.table) or not _names_tell_apart(named)
        if named and not (is_spread and is_one_series and self._are_alike(keyed)):
            # As in day=1/orders.csv, day=1/users.csv, day=2/orders.csv.
            for group in _grouped(named, _label):
                if len({_folders(file) for file in group}) > 1:
                    yield self._together(group, depth)._replace(label=_label(group[0]))
            keyed = list(filter(_is_numbered, keyed))
        if parts or keyed:
            yield self._together(parts + keyed, depth)

    def _parts(self, files: list[InputFile]) -> list[InputFile]:
        """Return the parts among the files of one folder."""
        if parts := [file for file in files if _PARQUET_PART.fullmatch(Path(file.name).name)]:
            return parts
        if not files or (len(files) == 1 and files[0].argument == files[0].name):
            return []
        is_marked = bool(self._options.table) or _is_in_dataset_folder(files[0])
        parts = [file for file in files if _GENERATED.match(Path(file.name).name)]
        if parts and (is_marked or not all(_LATER_PART.fullmatch(_label(file)) for file in parts)):
            return [file for file in parts if not self._is_defined(_label(file))]
        if is_marked:
            parts = list(filter(_is_numbered, files))
        else:
            parts = [file for file in files if _PART.match(Path(file.name).name)]
        # Programs count their parts from 0, and people from 1.
        has_first = any(re.search(r"\D0+$", _label(file)) for file in parts)
        is_series = has_first or (is_marked and len(parts) > 1)
        return parts if is_series and self._are_alike(parts) else []

    def _are_alike(self, files: list[InputFile]) -> bool:
        if any(self._is_defined(_label(file)) for file in files):
            return False
        return len(set(filter(None, map(_heading, files)))) == 1

    def _together(self, files: list[InputFile], depth: int) -> Dataset:
        parts = [DatasetPart(file, _keys(file, depth)) for file in files]
        for part in parts:
            if part.keys.keys() != parts[0].keys.keys():
                raise ImportStopped(
                    f"{part.file.name}: its folders give the keys ({', '.join(part.keys)}), but "
                    f"those of {files[0].name} give ({', '.join(parts[0].keys)}). {SEPARATE_HINT}"
                )
        folder = Path(*_folders(files[0])[:depth], *_without_keys(files[0], depth))
        self._note_unused_keys(str(folder), folder.parts)
        return Dataset(Path(os.path.abspath(folder)).stem, str(folder), parts)

    def _alone(self, file: InputFile, *, has_keys: bool = False) -> Dataset:
        depth = _named_depth([file]) if has_keys else len(_folders(file))
        self._note_unused_keys(file.name, _folders(file)[:depth])
        return Dataset(_label(file), file.name, [DatasetPart(file, _keys(file, depth))])

    def _note_unused_keys(self, source: str, folders: Iterable[str]) -> None:
        if unused := "/".join(filter(_KEY.fullmatch, folders)):
            reason = f"{unused} is the same for the whole table, and becomes no column"
            self._findings.add(Grade.CHANGED, SourcePlace(source), "the path", reason)


def _grouped(files: list[InputFile], key: Callable[[InputFile], Hashable]) -> list[list[InputFile]]:
    groups: dict[Hashable, list[InputFile]] = {}
    for file in files:
        groups.setdefault(key(file), []).append(file)
    return list(groups.values())


def _label(file: InputFile) -> str:
    return _ENDINGS.sub("", Path(file.name).name)


def _is_numbered(file: InputFile) -> bool:
    name = Path(file.name).name
    is_part = _PARQUET_PART.fullmatch(name) or _GENERATED.match(name)
    return bool(is_part or _NUMBERED.fullmatch(_label(file)))


def _names_tell_apart(files: list[InputFile]) -> bool:
    """Tell whether two files of one folder differ in a word, and not only in a number or an id."""
    return any(
        len({_NUMBER_OR_ID.sub("", _label(file)) for file in group}) > 1
        for group in _grouped(files, _folders)
    )


def _is_in_dataset_folder(file: InputFile) -> bool:
    """Tell whether a file's folder is named like a file, or has the marks of a writer of parts."""
    if file.path is None:
        return False
    marks = (file.path.with_name(name) for name in ("_SUCCESS", "_metadata", "_common_metadata"))
    return file.path.parent.suffix in (".parquet", ".csv") or any(map(Path.exists, marks))


def _heading(file: InputFile) -> Hashable:
    """Return what the parts of one table have in common: their columns, or their first line."""
    if file.table_format == "parquet":
        from nodedb.cli.importer.tables.parquet_part import column_labels  # noqa: PLC0415  slow

        return frozenset(column_labels(file))
    return file.text_head().partition(b"\n")[0].strip()


def _folders(file: InputFile) -> tuple[str, ...]:
    return Path(file.name).parent.parts


def _named_depth(files: list[InputFile]) -> int:
    """Count the folders that the command line names for all the files. Those are not keys."""
    named = [_folders(file)[: len(Path(file.argument).parts)] for file in files]
    levels = zip(*named, strict=False)
    return len(list(itertools.takewhile(lambda level: len(set(level)) == 1, levels)))


def _key_folders(file: InputFile, depth: int) -> list[str]:
    return list(filter(_KEY.fullmatch, _folders(file)[depth:]))


def _without_keys(file: InputFile, depth: int = 0) -> tuple[str, ...]:
    return tuple(folder for folder in _folders(file)[depth:] if not _KEY.fullmatch(folder))


def _keys(file: InputFile, depth: int) -> dict[str, str | None]:
    if not (folders := _key_folders(file, depth)):
        return {}
    import pyarrow as pa  # noqa: PLC0415  slow
    import pyarrow.dataset as ds  # noqa: PLC0415

    keys: dict[str, str | None] = {}
    for folder in folders:
        label = urllib.parse.unquote(folder.partition("=")[0])
        start = f'{file.name}: the folder "{folder}"'
        if label in keys:
            raise ImportStopped(f"{start} repeats the key {label}: rename it")
        try:
            # As texts, because pyarrow would infer that zip=01067 is the number 1067.
            partitioning = ds.HivePartitioning(pa.schema({label: pa.string()}))
            keys[label] = ds.get_partition_keys(partitioning.parse(f"{folder}/"))[label]
        except (KeyError, ValueError):
            raise ImportStopped(f"{start} is not KEY=VALUE in UTF-8: rename it") from None
    return keys
