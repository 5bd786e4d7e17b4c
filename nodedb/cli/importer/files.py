"""The files of an import: those that were named, and those in folders and archives."""

from __future__ import annotations

import contextlib
import enum
import functools
import lzma
import os
import re
import shutil
import sys
import tarfile
import tempfile
import zipfile
import zlib
from pathlib import Path, PurePosixPath
from typing import IO, TYPE_CHECKING, Final, Literal

from nodedb.cli.importer.findings import Grade, ImportStopped, SourcePlace
from nodedb.cli.importer.stream import DumpStream, preview
from nodedb.cli.importer.table_logs import LOG_NAMES, log_in

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from nodedb.cli.importer.findings import ImportFindings

_COMPRESSED: Final = re.compile(r"(?i)\.(gz|bz2|xz|zst|lz4)$")
_SCRIPT_ENDINGS: Final = (".sql", ".dump", ".ddl", ".mysql", ".psql", ".pgsql")
_TABLE_ENDINGS: Final = (
    ".csv",
    ".tsv",
    ".tab",
    ".parquet",
    ".xlsx",
    ".xlsm",
    ".xlsb",
    ".xls",
    ".ods",
)
_JSON_ENDINGS: Final = (".jsonl", ".ndjson", ".geojson", ".geojsonl", ".geojsons")
"""Other JSON files in a folder usually describe its data."""
_JSON: Final = re.compile(rb'[\s\x1e]*(?:\[\s*)?\{\s*["}]')
_SHAPEFILE_MARK: Final = b"\0\0\x27\x0a"
SHAPEFILE_REFUSAL: Final = (
    "it belongs to a shapefile, which is not read: import the script that shp2pgsql makes of it, "
    "or load it with ogr2ogr -f PostgreSQL"
)
_TABLE_MARKS: Final = (b"PAR1", b"\xd0\xcf\x11\xe0")
_WORKBOOK_MARKS: Final = (b"PK\3\4", b"\xd0\xcf\x11\xe0")
_SQL_OR_JSON: Final = re.compile(
    rb"(?im)^ *(?:--|/\*|[{(\[]|(?:CREATE|INSERT|ALTER|DROP|SELECT|SET|USE|PRAGMA|SOURCE)\s)"
)
_WORKBOOK_PARTS: Final = frozenset({"[Content_Types].xml", "META-INF/manifest.xml"})
_HIDDEN: Final = (".", "__MACOSX", "~$")
_WITHOUT_DATA: Final = re.compile(
    r"(?i)(readme|licen[cs]e|copying|changelog)(\.txt)?|_SUCCESS|thumbs\.db|desktop\.ini"
    r"|_(common_)?metadata|.*_\$folder\$"
    r"|.*(\.(md|rst|pdf|png|jpe?g|gif|svg|mwb|sh|bat)|-(wal|shm|journal))"
)
_DAMAGE: Final = (
    *(zipfile.BadZipFile, tarfile.TarError, EOFError, zlib.error, lzma.LZMAError),
    RuntimeError,  # zipfile's error for a password or an unknown compression
)
_NESTING_MAX: Final = 16


class FileKind(enum.Enum):
    """What a file holds."""

    SCRIPT = enum.auto()
    SQLITE = enum.auto()
    PG_ARCHIVE = enum.auto()
    TABLE = enum.auto()
    """CSV, JSON, Parquet or a workbook."""
    SHAPEFILE = enum.auto()
    BUNDLE = enum.auto()
    """A zip or tar archive of other files."""


class InputFile:
    """A file or pipe. ``name`` is for messages; ``root`` is the folder that it may include from."""

    def __init__(self, name: str, path: Path | None, root: Path | None, scratch: Path) -> None:
        self.name, self.path, self.root = name, path, root
        self.argument = name
        """The source on the command line that it comes from: itself, a folder or an archive."""
        self.pipe: DumpStream | None = None
        self._scratch = scratch
        self._copy: Path | None = None
        self._depth = 0

    @property
    def ending(self) -> str:
        """The name's ending in lower case: ``.csv`` for ``Sales.CSV.gz``."""
        return PurePosixPath(_COMPRESSED.sub("", self.name)).suffix.lower()

    @functools.cached_property
    def table_format(self) -> Literal["parquet", "workbook", "json", "text"]:
        """Which reader a table file needs."""
        with self.opened() as stream:
            head = stream.head
        if head.startswith(b"PAR1") or self.ending == ".parquet":
            return "parquet"
        if head.startswith(_WORKBOOK_MARKS):
            return "workbook"
        return "json" if self._is_json(head) else "text"

    def _is_json(self, head: bytes) -> bool:
        return self.ending in _JSON_ENDINGS or (
            self.ending not in _TABLE_ENDINGS and _JSON.match(preview(head)) is not None
        )

    @property
    def is_rereadable(self) -> bool:
        """Whether it can be opened more than once."""
        return self.pipe is None

    @contextlib.contextmanager
    def opened(self) -> Iterator[DumpStream]:
        """Give its decompressed bytes."""
        if path := self._copy or self.path:
            with path.open("rb") as file:
                yield DumpStream(self.name, file)
        else:
            assert self.pipe is not None
            yield self.pipe

    @contextlib.contextmanager
    def opened_as_script(self, encoding: str | None, *, is_complete: bool) -> Iterator[DumpStream]:
        """Give it as a text with line feeds, which can include the files beside it."""
        with self.opened() as stream:
            stream.as_text()
            if encoding:
                stream.recode(encoding)
            stream.include = lambda name, at: self.included(name, at).opened_as_script(
                encoding, is_complete=is_complete
            )
            if is_complete:
                stream.append(b"\n;")
            if self.is_rereadable:
                stream.reopen = lambda: self.opened_as_script(encoding, is_complete=is_complete)
            yield stream

    def text_head(self) -> bytes:
        """Return the beginning of a text without consuming it."""
        with self.opened() as stream:
            return preview(stream.head)

    def on_disk(self) -> Path:
        """Return an uncompressed file with its bytes, which is a copy if need be."""
        if self._copy is None:
            with self.opened() as stream:
                if self.path is not None and not stream.is_packed:
                    return self.path
                self._copy = stream.save(_new_folder(self._scratch) / f"source{self.ending}")
        return self._copy

    def kind(self) -> FileKind:
        """Tell what it holds, by its first bytes or else by its name."""
        with self.opened() as stream:
            head = stream.head
        if head.startswith(b"SQLite format 3\0"):
            return FileKind.SQLITE
        if head.startswith((b"PGDMP", b"toc.dat\0")):
            return FileKind.PG_ARCHIVE
        if head.startswith(b"PK\3\4"):
            with _damage_reported(self.name), zipfile.ZipFile(self.on_disk()) as archive:
                is_workbook = not _WORKBOOK_PARTS.isdisjoint(archive.namelist())
            return FileKind.TABLE if is_workbook else FileKind.BUNDLE
        if head[257:263] in (b"ustar\0", b"ustar ") and 0 in head[:257]:
            return FileKind.BUNDLE
        if head.startswith(_SHAPEFILE_MARK):
            return FileKind.SHAPEFILE
        is_table = head.startswith(_TABLE_MARKS) or self.ending in _TABLE_ENDINGS
        is_table = is_table or self._is_json(head)
        if not is_table and self.ending not in _SCRIPT_ENDINGS:
            is_table = _looks_delimited(preview(head))
        return FileKind.TABLE if is_table else FileKind.SCRIPT

    def included(self, written: str, place: SourcePlace) -> InputFile:
        """Return the file that a line such as ``source FILE`` names. Raises ImportStopped."""
        written = written.strip().rstrip("; \t").strip("'\"").replace("\\", "/")
        start = f'{place}: cannot include "{written}"'
        if self.path is None or self.root is None:
            raise ImportStopped(f"{start}: a pipe has no folder: give the dump by its file name")
        if self._depth == _NESTING_MAX:
            raise ImportStopped(f"{start}: the files include each other in a circle")
        tried = [
            _real(folder / written.replace("\0", "")) for folder in (self.path.parent, self.root)
        ]
        inside = [path for path in tried if path.is_relative_to(self.root)]
        if not inside:
            raise ImportStopped(
                f"{start}: it is outside the dump's folder: import a folder that holds both files"
            )
        path = next((path for path in inside if path.is_file()), None)
        if path is None:
            raise ImportStopped(f"{start}: the dump's folder has no such file")
        name = Path(self.name).parent / os.path.relpath(path, self.path.parent)
        file = InputFile(os.path.normpath(name), path, self.root, self._scratch)
        file._depth = self._depth + 1
        return file


def _looks_delimited(head: bytes) -> bool:
    """Tell whether a text has no SQL, and the same delimiter equally often in its first lines."""
    if b"\0" in head or _SQL_OR_JSON.search(head):
        return False
    lines = re.sub(rb'"[^"]*"', b"x", head).strip(b"\r\n").splitlines()[:20]
    counts = [{line.count(delimiter) for line in lines} for delimiter in b",;\t|"]
    return len(lines) > 1 and any(len(each) == 1 and each != {0} for each in counts)


def named_file(source: str, scratch: Path, stack: contextlib.ExitStack) -> InputFile:
    """Return a file of the command line. A pipe stays open as long as the stack."""
    if source != "-" and Path(source).is_file():
        path = _real(Path(source))
        return InputFile(source, path, path.parent, scratch)
    file = InputFile("standard input" if source == "-" else source, None, None, scratch)
    pipe = sys.stdin.buffer if source == "-" else stack.enter_context(open(source, "rb"))  # noqa: SIM115
    file.pipe = DumpStream(file.name, pipe)
    return file


def files_in(folder: Path, name: str, scratch: Path, findings: ImportFindings) -> list[InputFile]:
    """Return the importable files in and below a folder, and list others that may hold data."""
    root, files = _real(folder), []
    refused: dict[SourcePlace, str] = {}
    unread: dict[SourcePlace, str] = {}

    def may_enter(inner: Path) -> bool:
        place = SourcePlace(str(name / inner.relative_to(root)))
        if inner.name == "_temporary" and (inner / "0").is_dir():
            findings.add(Grade.LEFT_OUT, place, "the folder", "a job has not committed its files")
            return False
        if log := log_in(inner):
            refused[place] = log.refusal()
        return log is None

    for path in sorted(_visible_files(root, may_enter), key=_natural_order):
        file = InputFile(str(name / path.relative_to(root)), _real(path), root, scratch)
        if not _real(path).is_relative_to(root) or not path.is_file():
            grade, reason = Grade.REFUSED, "it is not a regular file of this folder"
        elif (kind := file.kind()) is FileKind.BUNDLE:
            grade, reason = Grade.LEFT_OUT, "an archive among other files is not opened"
        elif kind is FileKind.SHAPEFILE:
            unread[SourcePlace(file.name)] = SHAPEFILE_REFUSAL
            findings.add(Grade.LEFT_OUT, SourcePlace(file.name), "the file", SHAPEFILE_REFUSAL)
            continue
        elif (kind is FileKind.SCRIPT and file.ending not in _SCRIPT_ENDINGS) or (
            file.table_format == "json" and file.ending not in _JSON_ENDINGS
        ):
            grade, reason = Grade.LEFT_OUT, "its name is not that of a dump or table"
        else:
            files.append(file)
            continue
        reason += ": name it on the command line to import it"
        findings.add(grade, SourcePlace(file.name), "the file", reason)
    for place, reason in sorted(refused.items()):
        if not files:
            raise ImportStopped(f"{place}: {reason}")
        findings.add(Grade.REFUSED, place, "the folder", reason)
    if not files:
        nothing = SourcePlace(name), "it holds no dump (*.sql), database or table file"
        place, reason = next(iter(unread.items()), nothing)
        raise ImportStopped(f"{place}: {reason}")
    return files


def _visible_files(folder: Path, may_enter: Callable[[Path], bool]) -> Iterator[Path]:
    for path in folder.iterdir():
        if path.name.startswith(_HIDDEN) or LOG_NAMES.fullmatch(path.name):
            continue
        if path.is_dir() and not path.is_symlink():
            if may_enter(path):
                yield from _visible_files(path, may_enter)
        elif not _WITHOUT_DATA.fullmatch(path.name):
            yield path


def _natural_order(path: Path) -> str:
    """Put ``2.sql`` before ``10.sql``."""
    return re.sub(r"\d+", lambda number: number[0].zfill(20), str(path).lower())


def unpacked(bundle: InputFile, scratch: Path) -> Path:
    """Unpack a zip or tar archive into a new folder. Raises ImportStopped."""
    folder = _new_folder(scratch)
    with _damage_reported(bundle.name):
        for name, content in _members(bundle.on_disk()):
            path = _real(folder / name.replace("\\", "/").lstrip("/"))
            if content is None or not path.is_relative_to(folder) or path.exists():
                raise ImportStopped(
                    f'{bundle.name}: "{name}" is a link, is there twice, or leads out of the '
                    "archive: unpack the dump from it yourself"
                )
            path.parent.mkdir(parents=True, exist_ok=True)
            with content, path.open("wb") as file:
                shutil.copyfileobj(content, file)
    return folder


def _members(path: Path) -> Iterator[tuple[str, IO[bytes] | None]]:
    if tarfile.is_tarfile(path):
        with tarfile.open(path) as tar:
            for member in tar:
                if not member.isdir():
                    yield member.name, tar.extractfile(member) if member.isfile() else None
            if tar.offset + tarfile.BLOCKSIZE > path.stat().st_size:
                raise EOFError("its end mark is missing")
        return
    with zipfile.ZipFile(path) as archive:
        for entry in archive.infolist():
            if not entry.filename.endswith(("/", "\\")):
                yield entry.filename, archive.open(entry.filename)


@contextlib.contextmanager
def _damage_reported(name: str) -> Iterator[None]:
    try:
        yield
    except _DAMAGE as error:
        raise ImportStopped(
            f"{name}: it is cut, damaged or encrypted ({error}): copy it again, or unpack the dump "
            "from it yourself"
        ) from None


def _new_folder(scratch: Path) -> Path:
    return _real(Path(tempfile.mkdtemp(dir=scratch)))


def _real(path: Path) -> Path:
    """Resolve links; unlike ``Path.resolve``, this does not raise at a loop of them."""
    return Path(os.path.realpath(path))
