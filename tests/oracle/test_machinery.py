"""Where statements of the corpus end, and what is left out of a comparison."""

import struct
from pathlib import Path

import pytest
from runner import compare
from statements import Statement, read_statements
from user_oids import without_user_oids


@pytest.mark.parametrize(
    "text",
    [
        "do $a$ begin\n perform $$it's$$;\n end $a$",
        "create function f() returns int as '\n select 1;\n' language sql",
        "create procedure p() begin atomic\n select case when true then 1 end;\n select 2;\nend",
        "create rule r as on insert to t do also (\n select (1);\n notify n;\n)",
        "select 'never closed",
    ],
)
def test_a_statement_goes_on_to_the_end_of_its_body(text: str, tmp_path: Path) -> None:
    path = tmp_path / "00_case.sql"
    path.write_text(f"{text};\nselect 1;\n")
    assert [each.sql for each in read_statements(path)] == [text, "select 1"]


@pytest.mark.parametrize("is_exact", [False, True])
@pytest.mark.parametrize("field", ["context", "detail"])
def test_exact_statements_count_more_fields(field: str, is_exact: bool) -> None:
    one, other = ({"simple": {"results": [], "error": {field: text}}} for text in "ab")
    hard, _ = compare(Statement("00", 1, "call p()", is_exact=is_exact), one, other)
    assert bool(hard) == is_exact


def test_only_oids_of_users_types_are_masked() -> None:
    def masked(oid: int, value: int) -> object:
        record = struct.pack("!4I", 1, oid, 4, value)
        array = struct.pack("!6I", 1, 0, 2249, 1, 1, len(record)) + record
        return without_user_oids({"results": [{"columns": [["a", 2287]], "rows": [[array.hex()]]}]})

    assert masked(16400, 20000) == masked(17000, 20000)
    assert masked(16400, 20000) != masked(16400, 20001)
    assert masked(23, 1) != masked(26, 1)
