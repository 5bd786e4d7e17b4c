"""Each sheet of a workbook becomes a table."""

import datetime
import shutil
import subprocess

import openpyxl
import pytest

from tests.moving.importing import Importer

DAY, LONG = datetime.date(2024, 2, 1), datetime.timedelta(hours=25, minutes=30)
ORDERS = {
    "id": ["int8", "1", "2"],
    "region": ["text", "North", "North"],
    "zip": ["text", "01067", "80331"],
    "price": ["numeric", "1.234", "5"],
    "day": ["timestamp", "2024-02-01 00:00:00", "2024-02-01 10:30:00"],
    "took": ["interval", "25:30:00", None],
    "code": ["text", "007", "8"],
}


@pytest.fixture
def workbook(importer: Importer):
    book = openpyxl.Workbook()
    sheet = book.create_sheet("Orders")
    sheet.append(["All orders"])
    sheet.append([])
    sheet.append([None, *map(str.title, ORDERS)])
    sheet.append([None, 1, "North", 1067, 1.234, DAY, LONG, "007"])
    sheet.append([None, 2, None, 80331, 5, datetime.datetime(2024, 2, 1, 10, 30), None, 8])
    sheet["D4"].number_format = sheet["D5"].number_format = "00000"
    sheet.merge_cells("A1:H1")
    sheet.merge_cells("C4:C5")
    sums = book.create_sheet("Sums")
    sums.sheet_state = "hidden"
    for row in (["id", "value"], [1, "#N/A"], [2, "=1+2"]):
        sums.append(row)
    book.save(path := importer.folder / "book.xlsx")
    return path


def test_a_sheet_with_a_title_and_merged_cells(importer: Importer, workbook) -> None:
    assert '--sheet takes "Sheet", "Orders", "Sums"' in importer.fails(workbook, "--sheet", "x")
    importer.run(workbook, "--sheet", "Orders", "--fill-merged")
    assert importer.columns("orders") == ORDERS
    assert importer.rows("SELECT obj_description('orders'::regclass)") == [("All orders",)]


def test_nothing_is_lost_without_a_word(importer: Importer, workbook) -> None:
    assert "[Sums]:2: refused: an error value: cell B2 holds #N/A" in importer.fails(workbook)
    listed = importer.run(workbook, "--null", "#N/A", "--keep-going", status=3).listed
    assert "cell B2" not in listed
    assert "[Sums]:3: refused: a formula: cell B3 was saved without its result" in listed
    assert "[Sums]: changed: the sheet: it is hidden" in listed
    assert '[Sheet]: changed: "Sheet": it is empty' in listed
    assert "[Orders]:4: changed: a merged cell: cell C4 reaches to C5" in listed
    assert importer.columns("orders")["region"] == ["text", "North", None]


@pytest.mark.sample(1)
@pytest.mark.parametrize("ending", ["xlsx", "ods", "xls"])
def test_as_libreoffice_saves_it(importer: Importer, workbook, ending: str) -> None:
    program = shutil.which("soffice") or pytest.skip("LibreOffice is not installed")
    saved = importer.folder / "saved" / f"book.{ending}"
    flags = [f"-env:UserInstallation={importer.folder.as_uri()}/profile", "--headless"]
    flags += ["--convert-to", ending, "--outdir", saved.parent]
    subprocess.run([program, *flags, workbook], check=True)
    assert "cell B2 holds #N/A" in importer.fails(saved)
    importer.run(saved, "--null", "#N/A", "--fill-merged")
    assert importer.columns("orders") == ORDERS
    assert importer.columns("sums")["value"] == ["int8", None, "3"]
