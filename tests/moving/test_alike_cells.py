"""Blocks of cells that are alike give the tables, remarks and refusals of single cells."""

import csv
import datetime
import random
import re

import openpyxl
import pytest

from nodedb.cli.importer.tables import delimited, inference, workbook
from nodedb.cli.importer.tables.inference import ColumnInference
from tests.moving.recording import recorded

# In these, # is any digit, and % is 0, 1 or 2.
NUMBERS = ["#", "-1##", "+##", "%#.##", "#.###", "#,###", "1.###,##", "2,###.#", "\u22121 ###,#"]
NUMBERS += ["#" * 19, "92233720368547758%#", "1##.%##.%##.###", "#.#e-#", "#e#", "1,##,###", ",#"]
DAYS = [
    "202#-0#-%#",
    "2024-02-2#",
    "1#.01.2024",
    "1/1#/202#",
    "1.2.1#",
    "Jan 1#, 2024",
    "0001-01-01",
]
CLOCKS = ["%#:%#", "1#:##:##", "#:%#:%#.###", "1%:%# PM", "#:%#:%#AM", "10:00:0%.######%", "1#:00"]
CLOCKS += ["1#:%#:%#,#", "1#:%#:%#Z", "10:%#+0%:00", "1#:%#:%# UTC", "1#:%#:%#", "1%:00 PM-0%"]
OTHERS = ["", " ", "NA", "NaN", "true", "x#", "#\n#", 'a"\t\\', " 1# ", "\N{FULLWIDTH DIGIT ONE}#"]
OTHERS += ["0000000#-aaaa-bbbb-cccc-00000000000#"]
FLAGS = ["--keep-going", "--ragged", "--null 1", "--null 10:00", "--last-line 30"]
FLAGS += ["--type t.a=numeric", "--type t.a=timestamp", "--type t.b=text", "--type t.b=time"]
ANSWERS = ["--decimal-mark comma", "--decimal-mark point", "--date-order dmy", "--first-year 1950"]


def random_column(chance: random.Random, count: int) -> list[str]:
    day = chance.choice(DAYS)
    stamps = [day + chance.choice([" ", " ", "T", ", "]) + clock for clock in CLOCKS]
    family = chance.choice([NUMBERS, NUMBERS, DAYS, CLOCKS, stamps, stamps, OTHERS])
    forms = [*chance.choices(family, k=2), "", chance.choice(OTHERS)]
    digits = {"#": "0123456789", "%": "012"}
    return [
        re.sub("[#%]", lambda found: chance.choice(digits[found[0]]), form)
        for form in chance.choices(forms, [count, 1, 1, 0.4], k=count)
    ]


def random_file(chance: random.Random, folder):
    count = chance.choice([10, 70, 100])
    rows = [["a", "b"], *map(list, zip(*(random_column(chance, count) for _ in "ab"), strict=True))]
    if chance.random() < 0.2:
        rows.insert(chance.randrange(1, count), chance.choice([[], ["1"], ["1"] * 3, rows[0]]))
    if chance.random() < 0.1:
        book = openpyxl.Workbook()
        for row in rows:
            book.active.append([float(c) if re.fullmatch(r"\d+\.?\d*", c) else c for c in row])
        book.save(folder / "t.xlsx")
        return folder / "t.xlsx"
    with (folder / "t.csv").open("w", encoding="utf-8", newline="") as file:
        csv.writer(file, quoting=chance.choice([csv.QUOTE_ALL, csv.QUOTE_MINIMAL])).writerows(rows)
    return folder / "t.csv"


def parse_each_cell(patch: pytest.MonkeyPatch) -> None:
    patch.setattr(delimited, "_BLOCK_CHARACTERS", 1)
    patch.setattr(workbook, "_BLOCK_ROWS", 1)
    patch.setattr(inference, "_REMEMBERED_MAX", 0)
    patch.setattr(ColumnInference, "convert", lambda self, cells: [*map(self._convert_cell, cells)])


@pytest.mark.parametrize("count", [40, pytest.param(1000, marks=pytest.mark.slow)])
@pytest.mark.timeout(900)
def test_the_shortcuts_change_nothing(tmp_path, count: int) -> None:
    imported = 0
    for seed in random.sample(range(1 << 32), count):
        chance = random.Random(seed)
        path = random_file(chance, tmp_path)
        flags = [*chance.sample(FLAGS, chance.randrange(3)), *chance.sample(ANSWERS, 2)]
        flags = " ".join(["--table t --header 1 --delimiter ,", *flags])
        with pytest.MonkeyPatch.context() as patch:
            patch.setattr(inference, "_SURELY_TEXT", 20)
            patch.setattr(delimited, "_BLOCK_CHARACTERS", chance.choice([100, 10_000]))
            fast = recorded(path, flags)
            parse_each_cell(patch)
            assert fast == recorded(path, flags), f"seed {seed}"
        imported += bool(fast.table)
    assert imported > count // 8


def test_twice_the_rows_take_hardly_more_parsing(tmp_path, monkeypatch) -> None:
    parsed, parse, counts = [], inference.readings_of, []
    monkeypatch.setattr(inference, "readings_of", lambda *cell: parsed.append(cell) or parse(*cell))
    for count in (2000, 4000):
        rows = (f"{n};{n},5;31.01.2024 10:{n % 60:02}:{n // 70:02}\n" for n in range(count))
        (tmp_path / "t.csv").write_text("a;b;c\n" + "".join(rows))
        parsed.clear()
        assert recorded(tmp_path / "t.csv").table[1001] == "1000|1000.5|2024-01-31 10:40:14"
        counts.append(len(parsed))
    assert counts[1] - counts[0] < 20


def test_nor_do_twice_the_rows_of_a_workbook(tmp_path, monkeypatch) -> None:
    parsed, parse, counts = [], inference.readings_of, []
    monkeypatch.setattr(inference, "readings_of", lambda *cell: parsed.append(cell) or parse(*cell))
    start = datetime.datetime.fromisoformat("2024-01-31 10:00")
    for count in (2000, 4000):
        book = openpyxl.Workbook()
        book.active.append(list("abcd"))
        for n in range(count):
            book.active.append([n, n + 0.5, start + datetime.timedelta(seconds=n), str(n)])
        book.save(tmp_path / "t.xlsx")
        parsed.clear()
        assert recorded(tmp_path / "t.xlsx").table[1001] == "1000|1000.5|2024-01-31 10:16:40|1000"
        counts.append(len(parsed))
    assert counts[0] > 0
    assert counts[1] - counts[0] < 20
