"""Untidy CSV files and workbooks give the right table, at once or by the option that is advised."""

import struct
import zipfile

import openpyxl
import pytest

from tests.moving.recording import recorded

HEADER, ROWS = "Day,Payee,Amount\n", "2024-01-02,Baker,2.50\n2024-01-03,Grocer,4.00\n"
VALUES = ["2024-01-02|Baker|2.50", "2024-01-03|Grocer|4.00"]
TABLE = ["day date, payee text, amount numeric", *VALUES]
UNNAMED = ["column_1 date, column_2 text, column_3 numeric", *VALUES]
ACCOUNT = "Account,Checking\nCurrency,EUR\n"


def written(folder, content: str, encoding: str = "utf-8"):
    (folder / "t.csv").write_text(content, encoding)
    return folder / "t.csv"


def workbook(folder, rows: list[list], number_format: str = "General"):
    book = openpyxl.Workbook()
    book.active.title = "t"
    for row in rows:
        book.active.append(row)
    for cell in book.active["A"]:
        cell.number_format = number_format
    book.save(folder / "t.xlsx")
    return folder / "t.xlsx"


@pytest.mark.parametrize("flags", ["", "--ragged"])
@pytest.mark.parametrize(
    "preamble",
    [ACCOUNT + "\n", ACCOUNT, "Owner,Al\nBalance,7.5\n\n", "Owner,Al,\nBank,B,\n,,\n", ACCOUNT * 4],
)
def test_a_header_below_keys_and_values(tmp_path, preamble: str, flags: str) -> None:
    table, said = recorded(written(tmp_path, preamble + HEADER + ROWS), flags)
    assert table == TABLE
    assert "is taken for a title" in said


@pytest.mark.parametrize(
    ("content", "line", "advice", "table"),
    [
        (ACCOUNT + "\n" + ROWS, 4, "--first-line t=4", UNNAMED),
        (ACCOUNT + "\n" + HEADER, 4, "--header t=4", ["day text, payee text, amount text"]),
        ("Owner,Al,Bank,B\n" + HEADER + ROWS, 2, "--header t=2", TABLE),
        (ACCOUNT + "\na,b\nx,1\ny,2", 4, "--header t=4", ["a text, b bigint", "x|1", "y|2"]),
        (
            ACCOUNT + "\na,2023,2024\nx,1,2",
            4,
            "--header t=4",
            ["a text, 2023 bigint, 2024 bigint", "x|1|2"],
        ),
        (
            "Title\n\na,b\nc,d",
            3,
            "--first-line t=3",
            ["column_1 text, column_2 text", "a|b", "c|d"],
        ),
        ("a,b\nc,d", 1, "--header t=none", ["column_1 text, column_2 text", "a|b", "c|d"]),
        (HEADER + ROWS + "\nKind,Count\nfood,2\n", 5, "--last-line t=4", TABLE),
        (HEADER + ROWS + "\na,b,c,d\nx,1,2,3\ny,4,5,6\n", 5, "--last-line t=4", TABLE),
        pytest.param(
            HEADER + ROWS * 30 + "\na,b,c,d\nx,1,2,3\n",
            63,
            "--last-line t=62",
            TABLE + VALUES * 29,
            id="a second table far below",
        ),
        ("Payee,Amount\n" + ROWS, 2, "--first-line t=2", UNNAMED),
        (HEADER + ROWS + "Closing balance,1.00\n", 4, "--last-line t=3", TABLE),
        (HEADER + ROWS + "(2 rows)\n", 4, "--last-line t=3", TABLE),
        (HEADER + ROWS + "Total,,9.99\n\n* rounded,,\n", 4, "--last-line t=3", TABLE),
        ("a,b\nx,1\ny,2\nTotal,3", 4, "--last-line t=3", ["a text, b bigint", "x|1", "y|2"]),
        ("a\n1\nNA", 3, "--type t.a=text", ["a text", "1", "NA"]),
        ('a,b\n1,"x" y', 2, "--quoting none", ["a bigint, b text", '1|"x" y']),
        ("a,b;c\nd,e;f", 1, "--delimiter ';'", ["a_b text, c text", "d,e|f"]),
    ],
)
def test_following_the_advice(tmp_path, content, line, advice, table) -> None:
    path = written(tmp_path, content)
    unadvised, said = recorded(path)
    assert unadvised != table
    assert any(f"t.csv:{line}:" in each and advice in each for each in said.splitlines()), said
    assert "--ragged" not in said.partition(advice)[0]
    assert recorded(path, advice).table == table


@pytest.mark.parametrize("notes", [[], [["* provisional"]], [[], ["Source:", "survey"], ["Draft"]]])
def test_a_total_that_adds_up_is_no_row(tmp_path, notes: list) -> None:
    rows = [["id", "sold"], [1, 0.1], [2, 0.2], ["Total", 0.3], *notes]
    table, said = recorded(workbook(tmp_path, rows))
    assert table == ["id bigint, sold numeric", "1|0.1", "2|0.2"]
    assert '[t]:4: changed: table "t": "Total, 0.3" is the sum of the rows above' in said
    assert "--last-line t=4 makes it a row" in said
    assert recorded(tmp_path / "t.xlsx", "--last-line t=4").table[3:] == ["Total|0.3"]


@pytest.mark.parametrize("notes", [[], [["Draft"]], [[], ["* provisional"]]])
@pytest.mark.parametrize("label", [None, "All", "Yhteensä"])
def test_sums_are_listed_whatever_their_label(tmp_path, label: str | None, notes: list) -> None:
    rows = [list("abc"), ["x", 1, 0.1], ["y", 2, 0.2], ["z", 4, -0.5]]
    table, said = recorded(workbook(tmp_path, [*rows, [label, 7, -0.2], *notes]))
    assert table[4].endswith("|7|-0.2")
    assert "looks like a total or a note; --last-line t=4 leaves it out" in said
    assert recorded(tmp_path / "t.xlsx", "--last-line t=4").table == table[:4]
    assert "t=4" not in recorded(workbook(tmp_path, [*rows, [label, 8, -0.2], *notes])).said


@pytest.mark.parametrize("below", [[], [["Cy", "Rome"], ["Di", "Bern"]]])
def test_a_row_with_a_note_in_its_margin_is_no_header(tmp_path, below: list) -> None:
    rows = [["name", "town"], ["Al", "Oslo"], ["Ed", "Graz"], [], ["Bo", "Riga", "moved"], *below]
    table, _ = recorded(workbook(tmp_path, rows))
    assert table[0].startswith("name text, town text")
    assert [row[:2] for row in table[1:]] == [row[0] for row in rows[1:] if row]


@pytest.mark.parametrize(
    "ending",
    [
        [["Total", 3, 7]],
        [["Total", 3, "France"]],
        [["Total Recall", 3, 9]],
        [["Total", 3, 9], ["z", 1, 1]],
        [["Subtotal", 3, 9], ["Total with tax", 4, 11]],
    ],
)
def test_a_total_in_doubt_stays_and_is_listed(tmp_path, ending: list) -> None:
    table, said = recorded(workbook(tmp_path, [list("abc"), ["x", 1, 4], ["y", 2, 5], *ending]))
    assert table[3:] == ["|".join(map(str, row)) for row in ending]
    assert "[t]:4:" in said
    assert "looks like a total" in said


@pytest.mark.parametrize(
    ("words", "encoding", "telling", "is_refused"),
    [
        ("Kraków " * 1100 + "Wrocław", "cp1250", "Wrocław", True),
        ("Józef Michał", "cp1250", "Michał", True),
        ("Kraków Gdańsk", "cp1250", "Gdańsk", False),
        ("Novák Dvořák", "cp1250", "Dvořák", True),
        ("Pécs Győr", "cp1250", "Győr", False),
        ("Kraków Elbląg", "iso8859-2", "Elbląg", True),
        ("Αθήνα", "cp1253", "Αθήνα", True),
        ("Ürgüp Muğla", "cp1254", "Muğla", False),
        ("Klaipėda Šiaulių", "cp1257", "Klaipėda", False),
    ],
    ids=lambda value: ascii(value)[:12],
)
def test_the_quoted_word_tells_the_code_page(
    tmp_path, words, encoding, telling, is_refused
) -> None:
    path = written(tmp_path, "\n".join(["name", *words.split()]), encoding)
    table, said = recorded(path)
    assert (not table) == is_refused
    assert any(telling in each and f"--encoding {encoding}" in each for each in said.split(";"))
    assert recorded(path, f"--encoding {encoding}").table[1:] == words.split()


@pytest.mark.parametrize(
    "words", ["Muñoz crêpe Gökçe", "Genève Tromsø", "m³ £5 ¿cómo LEGO® Net¹", "5€"]
)
def test_western_text_needs_no_answer(tmp_path, words: str) -> None:
    assert recorded(written(tmp_path, f"a\n{words}", "cp1252")).table == ["a text", words]


@pytest.mark.parametrize("start", ["\ufeffa\n", "a\nMüller\n"])
def test_no_encoding_is_advised_for_a_file_that_has_two(tmp_path, start: str) -> None:
    (tmp_path / "t.csv").write_bytes(start.encode() + "Jäger".encode("cp1252"))
    said = recorded(tmp_path / "t.csv").said
    assert "character 2 is not valid utf-8" in said
    assert "--encoding" not in said


@pytest.mark.parametrize(
    ("number_format", "number", "shown"),
    [
        (r"000\.000\.000\-00", 1234567890, "012.345.678-90"),
        (r'00"."000"."000"/"0000"-"00', 191, "00.000.000/0001-91"),
        ("00000;@", 1067, "01067"),
        ("[$-409][Blue]00000_);(00000)", 0, "00000"),
        (r"[<=99999]00000;00000\-0000", 21341234, "02134-1234"),
        (r'0#" "##" "##', 61234, "06 12 34"),
        (r"00\-00\-00", 120345, "12-03-45"),
        ('"No. "0000', 12345, "No. 12345"),
        (r"\0#", 171, "0171"),
        ('"00"General', 49171, "0049171"),
        *((amount, 5, None) for amount in ("00.00", "#,##0", "00%", '00" kg"', "00E+00", "$000")),
    ],
)
def test_formats_with_leading_zeros(tmp_path, number_format, number, shown) -> None:
    table, _ = recorded(workbook(tmp_path, [["a"], [number]], number_format))
    assert table == (["a text", shown] if shown else ["a bigint", str(number)])


def test_leading_zeros_in_ods(tmp_path) -> None:
    cell = (
        '<table:table-cell office:value-type="float" office:value="{}">'
        "<text:p>{}</text:p></table:table-cell>"
    )
    rows = "".join(
        f"<table:table-row>{cell.format(*code)}{cell.format(*amount)}</table:table-row>"
        for code, amount in [
            ((1234, "001.234"), (0, "0.000")),
            ((123456, "123.456"), (1234, "1.234")),
        ]
    )
    spaces = " ".join(f'xmlns:{each}="urn:{each}"' for each in ("office", "table", "text"))
    with zipfile.ZipFile(tmp_path / "t.ods", "w") as book:
        book.writestr("mimetype", "application/vnd.oasis.opendocument.spreadsheet")
        book.writestr("META-INF/manifest.xml", "<manifest/>")
        book.writestr("content.xml", f'<table:table {spaces} table:name="t">{rows}</table:table>')
    table, _ = recorded(tmp_path / "t.ods")
    assert table == ["column_1 text, column_2 bigint", "001.234|0", "123.456|1234"]


@pytest.mark.parametrize(
    "extra",
    [struct.pack("<HHB", 0x5455, 1, 7), struct.pack("<HHBII", 0x5455, 9, 7, 0, 0)],
)
def test_odd_time_stamps_in_the_archive(tmp_path, extra: bytes) -> None:
    odd = tmp_path / "odd.xlsx"
    with zipfile.ZipFile(workbook(tmp_path, [["a"], [1]])) as old, zipfile.ZipFile(odd, "w") as new:
        for name in old.namelist():
            entry = zipfile.ZipInfo(name, (1980, 0, 0, 31, 63, 62))
            entry.extra = extra
            new.writestr(entry, old.read(name))
    assert recorded(odd).table == ["a bigint", "1"]
    odd.write_bytes(odd.read_bytes().replace(b"<v>1</v>", b"<v>2</v>"))
    assert "damaged" in recorded(odd).said
