"""Chooses a column's type and notation from all of its cells, and then converts the cells."""

from __future__ import annotations

import functools
import re
import shlex
from collections import Counter
from itertools import compress
from typing import TYPE_CHECKING, Final, NamedTuple, cast

from nodedb.cli.importer.findings import SourcePlace, excerpt
from nodedb.cli.importer.tables.alike import rewritten, stand_ins
from nodedb.cli.importer.tables.grid import BARE_NULL, TypedCell, cell_text, stripped_texts
from nodedb.cli.importer.tables.notations import (
    MISSING_MARKS,
    NOTATIONS,
    family_of_readings,
    lacks_century,
    readings_of,
    type_family,
)

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from nodedb.cli.importer.table_options import TableOptions
    from nodedb.cli.importer.tables.grid import GridCell

_FLAGS: Final = {"number": "--decimal-mark", "date": "--date-order"}
_WIDER_TYPES: Final = {"numeric", "timestamp", "interval"}
"""Each of these also holds the other values of its family."""
_SURELY_TEXT: Final = 200
"""After so many texts, the other cells of a column can change neither its type nor a remark."""
_TYPED_FAMILIES: Final = ("number", "date", "time", "boolean", "uuid")
_REMEMBERED_MAX: Final = 40_000
"""The cells of a column whose meaning is kept, which is enough for the days of a century."""
_HOURS_OR_MINUTES: Final = re.compile(r"\d+:[0-5]\d")
_MINUTES_TYPE: Final = "interval minute to second"
"""The type in which the server reads 12:30 as minutes and seconds."""
_LIST_OR_NUMBER: Final = re.compile(r"-?\d+,(?:0|[1-9]\d*)")
_AMOUNT: Final = re.compile(r"-?[$€£] ?[\d,]+\.\d\d|-?[\d,]+\.\d\d? ?[$€£%]")
_NANOSECONDS: Final = re.compile(r"\.\d{6}0*[1-9]")
_OFFSET: Final = re.compile(r":[\d.]+[-+][0:]*[1-9]")
_SAFE_FOR_THE_SERVER: Final = {"number": r"[^.,]*|[-+]?0\d*\.\d+", "date": r"\d{4}.*|\D*"}
"""Values that fit no notation of ours, but that the server cannot misread."""


class ColumnRemark(NamedTuple):
    """A statement or question about a column, and the line that gives rise to it."""

    place: SourcePlace
    text: str


class _Example(NamedTuple):
    place: SourcePlace
    text: str
    readings: dict[str, TypedCell]

    def remark(self, predicate: str) -> ColumnRemark:
        return ColumnRemark(self.place, f'"{excerpt(self.text, 40)}" {predicate}')


class ColumnInference:
    """One column: ``observe`` all its cells, ``decide``, and ``convert`` them.

    ``name`` is ``table.column``. ``chosen_type`` is the user's choice, if there is one;
    ``is_defined`` tells that a script has made it, which ``--type`` does not override.
    """

    def __init__(
        self, name: str, chosen_type: str, options: TableOptions, *, is_defined: bool
    ) -> None:
        self.name = name
        self.type = chosen_type
        self.remarks: list[ColumnRemark] = []
        self.questions: list[ColumnRemark] = []
        self._options = options
        self._first_year = int(options.value_of("--first-year", name) or 1950)
        self._families: Counter[str] = Counter()
        self._types: dict[tuple[str, str], _Example] = {}
        """The first cell for each notation and type."""
        self._first: dict[str, _Example] = {}
        """The first cell of each family, and the first with each trait that needs a remark."""
        self._ruled_out: dict[str, _Example] = {}
        self._disputes: dict[tuple[str, str], _Example] = {}
        """The first cell that two notations read differently."""
        self._family = "text"
        self._notation = ""
        self._is_defined = is_defined
        self._known: dict[GridCell, str] = {}
        """The family of the cells with a stand-in, once one has been parsed; empty for NULL."""
        self._has_typed_cells = False
        self._marks: dict[str, _Example] = {}
        """The first cell with each of ``MISSING_MARKS``, apart from ``BARE_NULL``."""
        self._bare_null: _Example | None = None
        self._converted = functools.lru_cache(_REMEMBERED_MAX)(self._convert_cell)

    @property
    def is_empty(self) -> bool:
        """Whether all cells were blank."""
        return not self._first

    @property
    def proves_decimal_commas(self) -> bool:
        """Whether it has a number such as 2,05 or 1.234,5, which cannot be a list as 2,4 can."""
        return self.rules_out("point") and "decimal comma" in self._first

    @property
    def suggests_decimal_points(self) -> bool:
        """Whether it has amounts such as 9.50 or $9.50, even if other cells make it text."""
        if "comma" in self._ruled_out and 2 * self._families["number"] >= self._families.total():
            return True
        return "text" in self._first and bool(_AMOUNT.fullmatch(self._first["text"].text))

    @property
    def null_marks(self) -> set[str]:
        """The words that have become NULL only because the column is not text."""
        return set() if self._family == "text" else set(self._marks)

    def note_kept_marks(self, null_marks: set[str]) -> None:
        """Remark on the words that stay in this column, although they are NULL in another."""
        for mark in sorted(self._marks.keys() & null_marks - self.null_marks):
            advice = f"--null {shlex.quote(mark)} makes it NULL here too"
            self.remarks.append(self._marks[mark].remark(f"stays in a text column; {advice}"))

    def rules_out(self, notation: str) -> bool:
        """Tell whether the column is of one family, and has a cell that a notation cannot read."""
        return len(self._families) == 1 and notation in self._ruled_out

    def observe(self, cells: Sequence[GridCell], source: str, lines: Sequence[int]) -> None:
        """Take cells into account. Of those that are alike, only the first is parsed."""
        self._has_typed_cells = self._has_typed_cells or TypedCell in set(map(type, cells))
        self._observe_marks(cells, source, lines)
        if self._is_surely_text():
            return
        keys = self._stand_ins(cells)
        counts = Counter(map(self._known.get, keys))
        if None not in counts:
            self._families.update({family: n for family, n in counts.items() if family})
            return
        for key, cell, line in zip(keys, cells, lines, strict=True):
            if (family := self._known.get(key)) is None:
                family = self._observe_cell(cell, SourcePlace(source, line))
                if family != "text" and len(self._known) < _REMEMBERED_MAX:
                    self._known[key] = family
            if family:
                self._families[family] += 1
            if family == "text" and self._is_surely_text():
                return

    def _observe_marks(self, cells: Sequence[GridCell], source: str, lines: Sequence[int]) -> None:
        if not (marks := MISSING_MARKS.intersection(cells) - self._options.nulls):
            return
        for cell, line in compress(zip(cells, lines, strict=True), map(marks.__contains__, cells)):
            if cell is BARE_NULL:
                self._bare_null = self._bare_null or _Example(
                    SourcePlace(source, line), BARE_NULL, {}
                )
            elif (mark := cell_text(cell)) not in self._marks:
                self._marks[mark] = _Example(SourcePlace(source, line), mark, {})

    def _is_surely_text(self) -> bool:
        has_many = self._families["text"] > _SURELY_TEXT
        return has_many and type_family(self.type) not in _TYPED_FAMILIES

    def _stand_ins(self, cells: Sequence[GridCell]) -> Sequence[GridCell]:
        texts = _without(stripped_texts(cells), self._options.nulls)
        if self._has_typed_cells:
            by_type = functools.cache(lambda type_name: TypedCell(type_name, ""))
            pairs = zip(cells, texts, strict=True)
            return [
                by_type(c.type) if text and isinstance(c, TypedCell) else text for c, text in pairs
            ]
        guess = max(self._families, key=self._families.__getitem__, default="")
        return stand_ins(texts, guess or family_of_readings(readings_of(max(texts, key=len))))

    def _observe_cell(self, cell: GridCell, place: SourcePlace) -> str:
        """Note what a cell is the first example of, and return its family."""
        text = cell_text(cell).strip()
        if not cell or not text or text in self._options.nulls:
            return ""
        example = _Example(place, text, readings_of(cell, self._first_year))
        if text in MISSING_MARKS:
            self._first.setdefault("missing", example)
            return ""
        family = family_of_readings(example.readings)
        self._first.setdefault(family, example)
        self._compare_notations(family, example)
        if example.readings.keys() == {"comma"} and not _LIST_OR_NUMBER.fullmatch(text):
            self._first.setdefault("decimal comma", example)
        if family in ("date", "time"):
            for trait in _time_traits(text):
                self._first.setdefault(trait, example)
        return family

    def _compare_notations(self, family: str, example: _Example) -> None:
        for notation in NOTATIONS.get(family, ()):
            if notation not in example.readings:
                self._ruled_out.setdefault(notation, example)
        for notation, value in example.readings.items():
            self._types.setdefault((notation, value.type), example)
            if notation and value.text != example.text and value.text[:10] != example.text[:10]:
                self._first.setdefault(f"rewritten by {notation}", example)
            for other, other_value in example.readings.items():
                if value != other_value:
                    self._disputes.setdefault((notation, other), example)

    def decide(self, *, has_decimal_points: bool, doubts_commas: bool) -> None:
        """Set the type, the remarks and the questions.

        ``has_decimal_points`` tells that other columns prove the point to be the decimal mark.
        ``doubts_commas`` tells that they suggest it, so that ``2,4`` may be a list.
        """
        family = type_family(self.type) if self.type else self._only_family()
        if family != "text" and family in self._families:
            obstacle = self._obstacle(family) or (self._possible_list() if doubts_commas else None)
            if obstacle and not self.type:
                self.remarks.append(obstacle)
            else:
                self._choose_notation(family, has_decimal_points=has_decimal_points)
                self.type = self.type or self._widest_type()
                self._family = family
                self.remarks += self._changes()
        elif family in NOTATIONS:
            self._family = family
        self.type = self.type or "text"
        if self._family == "text" and (example := self._bare_null):
            self.remarks.append(example.remark("becomes NULL wherever it has no quotes"))

    def _possible_list(self) -> ColumnRemark | None:
        """Return why the commas are not taken for decimal marks, in a table that has points."""
        is_open = self.rules_out("point") and not self.proves_decimal_commas
        if not is_open or self._options.value_of("--decimal-mark", self.name):
            return None
        return self._ruled_out["point"].remark(
            "may be a list, because decimals have a point here, so the column is text; "
            f"--decimal-mark {self.name}=comma reads numbers"
        )

    def _only_family(self) -> str:
        ranked = sorted(self._families, key=lambda each: (-self._families[each], each == "text"))
        if len(ranked) == 1:
            return ranked[0]
        if ranked and ranked[0] != "text":
            stranger = self._first[ranked[1]]
            reason = f"is not a {ranked[0]}, so the column is text; --null TEXT makes a value NULL"
            if re.fullmatch(r"0\d+", stranger.text):
                reason = "has a leading zero, so the column is text"
            elif ranked[0] == "time" and _HOURS_OR_MINUTES.fullmatch(stranger.text):
                reason = f"is no time of day, so the column is text; {self._minutes_advice()}"
            self.remarks.append(stranger.remark(reason))
        return "text"

    def _obstacle(self, family: str) -> ColumnRemark | None:
        """Return why no type holds all the values, although they are of one family."""
        types = {type_name: example for (_, type_name), example in self._types.items()}
        outcome = f"so the column is text; --type {self.name}="
        if "timestamptz" in types and len(types) > 1:
            return types["timestamptz"].remark(
                f"has a time zone and others have none, {outcome}timestamptz takes those for UTC"
            )
        if example := self._first.get("nanoseconds"):
            return example.remark(f"is finer than a microsecond, {outcome}{max(types)} rounds it")
        if family in NOTATIONS and self._ruled_out.keys() >= set(NOTATIONS[family]):
            example = next(reversed(self._ruled_out.values()))
            return example.remark(f"is not written like the {family}s above, so the column is text")
        return None

    def _choose_notation(self, family: str, *, has_decimal_points: bool) -> None:
        if family not in NOTATIONS:
            return
        flag = _FLAGS[family]
        given = self._options.value_of(flag, self.name)
        possible = [each for each in NOTATIONS[family] if each not in self._ruled_out]
        self._notation = given or (possible or NOTATIONS[family])[0]
        if given and given not in possible and not self.type:
            question = f"does not fit {flag} {given}. If this column is written differently, give"
            self._ask(self._ruled_out[given], f"{question} {flag} {self.name}={possible[0]}")
        is_proven = has_decimal_points and "rewritten by point" not in self._first
        if not given and not (family == "number" and is_proven):
            self._ask_for_notation(flag, possible or list(NOTATIONS[family]))
        example = self._first.get("short year")
        if example and not self._options.value_of("--first-year", self.name):
            advice = "Give the earliest possible year, as in --first-year 1950"
            self._ask(example, f"has a two-digit year: which century is meant? {advice}")

    def _ask_for_notation(self, flag: str, possible: list[str]) -> None:
        for pair, example in self._disputes.items():
            if set(pair) <= set(possible):
                answers = " or ".join(
                    f"{value.text} ({flag} {notation})"
                    for notation, value in example.readings.items()
                    if notation in possible
                )
                self._ask(example, f"is ambiguous: is it {answers}?")
                return

    def _ask(self, example: _Example, question: str) -> None:
        self.questions.append(example.remark(question))

    def _widest_type(self) -> str:
        types = {type_name for notation, type_name in self._types if notation == self._notation}
        return min(types & _WIDER_TYPES or types, default="text")

    def _changes(self) -> Iterator[ColumnRemark]:
        if example := self._first.get(f"rewritten by {self._notation}"):
            value = example.readings[self._notation].text
            yield example.remark(f"is read as {value}, and the other values likewise")
        if example := self._first.get("missing"):
            advice = f"; {self._retyping('text')} keeps it" * (example.text != BARE_NULL)
            yield example.remark(f"becomes NULL{advice}")
        if example := self._first.get("offset"):
            yield example.remark(f"has an offset from UTC, which {self.type} does not store")
        if (example := self._first.get("two parts")) and " to " not in self.type:
            yield example.remark(f"is read as hours and minutes; {self._minutes_advice()}")

    def _minutes_advice(self) -> str:
        return f"{self._retyping(_MINUTES_TYPE)} reads minutes and seconds"

    def _retyping(self, type_name: str) -> str:
        if self._is_defined:
            return f"the type {type_name} in the script"
        return "--type " + shlex.quote(f"{self.name}={type_name}")

    def convert(self, cells: Sequence[GridCell]) -> Sequence[str | None]:
        """Return observed cells as the server reads them.

        Raises ValueError if one might be misread.
        """
        nulls = self._options.nulls
        if self._family == "text":
            if self._bare_null:
                cells = [None if cell is BARE_NULL else cell for cell in cells]
            if self._has_typed_cells or (nulls and not nulls.isdisjoint(stripped_texts(cells))):
                return list(map(self._convert_cell, cells))
            return cast("Sequence[str | None]", cells)
        all_fit = self._families.keys() == {self._family} and self._notation not in self._ruled_out
        if not all_fit or (self._has_typed_cells and str in map(type, cells)):
            return list(map(self._converted, cells))
        texts = stripped_texts(cells)
        if nulls or "missing" in self._first:
            texts = _without(texts, nulls | MISSING_MARKS)
        if not self._has_typed_cells:
            texts = rewritten(texts, self._family, self._notation, self._converted)
        return texts if all(texts) else [text or None for text in texts]

    def _convert_cell(self, cell: GridCell) -> str | None:
        text = cell_text(cell)
        stripped = text.strip()
        if cell is None or stripped in self._options.nulls:
            return None
        if self._family == "text":
            return text
        if not stripped or stripped in MISSING_MARKS:
            return None
        if value := readings_of(cell, self._first_year).get(self._notation):
            return value.text
        if not re.fullmatch(_SAFE_FOR_THE_SERVER.get(self._family, "(?s).*"), stripped):
            raise ValueError(
                f'column {self.name}: "{excerpt(text)}" is not a {self._family} in the '
                f"column's notation; {self._retyping('text')} keeps it"
            )
        return text


def _without(texts: list[str], nulls: frozenset[str]) -> list[str]:
    return ["" if text in nulls else text for text in texts] if nulls else texts


def _time_traits(text: str) -> Iterator[str]:
    if _HOURS_OR_MINUTES.fullmatch(text):
        yield "two parts"
    if lacks_century(text):
        yield "short year"
    if _NANOSECONDS.search(text.replace(",", ".")):
        yield "nanoseconds"
    if _OFFSET.search(text.replace(" ", "")):
        yield "offset"
