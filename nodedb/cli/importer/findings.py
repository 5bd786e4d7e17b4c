"""Records what an import could not take unchanged, and decides whether that stops it."""

from __future__ import annotations

import enum
import json
import shlex
import threading
from collections import Counter
from typing import Final, NamedTuple, TextIO

LISTED_MAX: Final = 20
"""Findings about one thing, such as the rows of a table, that are kept; the report has all."""


class ImportStopped(Exception):
    """The import cannot go on, whatever the flags; a sentence for the operator."""


NOTHING_TO_DROP: Final = "it is skipped, because what it drops does not exist"


class Grade(enum.IntEnum):
    """How much is missing."""

    CHANGED = 1
    """Taken in another form."""
    LEFT_OUT = 2
    """The data and its rules are whole without it: a view, a routine, an index, a grant."""
    REFUSED = 3
    """Rows, a table, a constraint, or a statement of which nobody knows what it holds."""

    @property
    def label(self) -> str:
        """The word in the list."""
        return self.name.lower().replace("_", " ")


class SourcePlace(NamedTuple):
    """A file or server, and a line of it; 0 where there are no lines."""

    source: str
    line: int = 0

    def __str__(self) -> str:
        """Write it as compilers do."""
        return f"{self.source}:{self.line}" if self.line else self.source

    def below(self, lines: int) -> SourcePlace:
        """Return the place some lines further down."""
        return SourcePlace(self.source, self.line and self.line + lines)


class ImportFinding(NamedTuple):
    """One line of the list."""

    grade: Grade
    place: SourcePlace
    what: str
    reason: str

    def __str__(self) -> str:
        """Write it in one line."""
        return " ".join(f"{self.place}: {self.grade.label}: {self.what}: {self.reason}".split("\n"))


class StoppedByFinding(ImportStopped):
    """What stops the import unless it is told to go on."""

    def __init__(self, finding: ImportFinding) -> None:
        super().__init__(str(finding))
        self.finding = finding


class TypeOption(NamedTuple):
    """A ``--type`` that some values need."""

    what: str
    type: str

    def __str__(self) -> str:
        """Write it for a shell."""
        return "--type " + shlex.quote(f"{self.what}={self.type}")


class WiderTypesNeeded(Exception):
    """The source is to be read again with these types; each comes with its first value's place."""

    def __init__(self, types: dict[TypeOption, SourcePlace]) -> None:
        super().__init__()
        self.types = types


class ImportFindings:
    """The list, which the loading threads add to as well."""

    def __init__(
        self, stops_at: Grade | None, report: TextIO | None = None, *, widens_types: bool = False
    ) -> None:
        self.options: dict[str | TypeOption, ImportFinding] = {}
        """The options that refused rows need, each with the first such row."""
        self.is_stopping = False
        """Whether the source is read on only to find all the options that it needs."""
        self.hints: list[str] = []
        """What may be the cause if the import fails."""
        self._widens_types = widens_types
        self._stops_at = stops_at
        self._report = report
        self._lock = threading.Lock()
        self.inferred: list[str] = []
        """The definitions of the tables whose types the import has chosen."""
        self._listed: list[ImportFinding] = []
        self._counts: Counter[tuple[Grade, str]] = Counter()

    def add(
        self, grade: Grade, place: SourcePlace, what: str, reason: str, row: bytes | None = None
    ) -> None:
        """Take note. Raises StoppedByFinding if the grade stops this import."""
        finding = ImportFinding(grade, place, what, reason)
        with self._lock:
            if self._report is not None:
                record = {"grade": grade.label, **place._asdict(), "what": what, "reason": reason}
                if row is not None:
                    record["row"] = row.decode(errors="backslashreplace")
                self._report.write(json.dumps(record) + "\n")
            if self._stops_at is not None and grade >= self._stops_at:
                raise StoppedByFinding(finding)
            self._counts[grade, what] += 1
            if self._counts[grade, what] <= LISTED_MAX:
                self._listed.append(finding)

    def refuse_for_options(
        self, place: SourcePlace, what: str, needs: dict[str | TypeOption, str], row: bytes
    ) -> None:
        """Refuse a row, with a reason for each option that it needs.

        If that stops the import, ``stop_for_options`` does so later.
        """
        for option, reason in needs.items():
            self.options.setdefault(option, ImportFinding(Grade.REFUSED, place, what, reason))
        self.is_stopping |= self._widens_types and bool(self._needed_types())
        try:
            self.add(Grade.REFUSED, place, what, "; ".join(needs.values()), row)
        except StoppedByFinding:
            self.is_stopping = True

    def stop_for_options(self) -> None:
        """Raise WiderTypesNeeded or ImportStopped if a refusal was put off."""
        if self._widens_types and (types := self._needed_types()):
            raise WiderTypesNeeded(types)
        if self.is_stopping:
            raise ImportStopped("some values do not fit; --keep-going imports without their rows")

    def options_advice(self, *, can_widen: bool) -> str:
        """Return the sentence that names the fewest options which refused rows need."""
        options, types = list(self.options), self._needed_types()
        if can_widen and len(types) > 1:
            options = ["--widen-types", *(option for option in options if option not in types)]
        return f"To import these rows, add: {' '.join(map(str, options))}"

    def _needed_types(self) -> dict[TypeOption, SourcePlace]:
        needed = self.options.items()
        return {option: first.place for option, first in needed if isinstance(option, TypeOption)}

    def count(self, grade: Grade) -> int:
        """Return how many there are of a grade, listed or not."""
        return sum(count for (each, _), count in self._counts.items() if each is grade)

    def lines(self) -> list[str]:
        """Return the list, the worst last, where a terminal still shows it."""
        ordered = sorted(self._listed, key=lambda finding: (finding.grade, finding.place))
        return [*self.inferred, *map(str, ordered)] + [
            f"{grade.label}: {what}: {count - LISTED_MAX:,} more, which --report FILE lists"
            for (grade, what), count in self._counts.items()
            if count > LISTED_MAX
        ]


def excerpt(text: str, length: int = 60) -> str:
    """Return the beginning of a statement, in one line."""
    line = " ".join(text[: length * 8].split())
    return line if len(line) <= length else line[: length - 3] + "..."
