"""Rows as values: their keys order as they do, and both forms outlast a change of attributes."""

from decimal import Decimal

from hypothesis import given
from hypothesis import strategies as st

from nodedb.storage.key_codec import KeyColumn, key_encoder
from nodedb.storage.row_codec import row_codec
from sql.functions.containers.rows import compare_records
from sql.types.base import SqlType
from sql.types.catalog import INT4, NUMERIC, RECORD, TEXT
from sql.types.record import RecordValue, record_out
from sql.types.record_literal import record_fields
from sql.types.stored import StoredRowType

TYPES = (INT4, TEXT, NUMERIC)
rows = st.tuples(
    st.none() | st.integers(-1, 1),
    st.none() | st.text("ab", max_size=2),
    st.none() | st.sampled_from(["1.0", "1.00", "-2"]).map(Decimal),
).map(lambda values: RecordValue(values, TYPES))


@given(rows, rows, st.booleans())
def test_keys_order_as_rows_do(left: RecordValue, right: RecordValue, descending: bool) -> None:
    encode = key_encoder([KeyColumn(RECORD, descending)])
    one, other = encode((left,)), encode((right,))
    order = compare_records(left, right, ordered=True)
    assert (one > other) - (one < other) == (-order if descending else order)


@given(rows)
def test_a_new_attribute_changes_no_key(row: RecordValue) -> None:
    encode = key_encoder([KeyColumn(RECORD)])
    assert encode((row,)) == encode((RecordValue((*row, None), (*TYPES, TEXT)),))


@given(rows)
def test_a_stored_row_reads_by_a_later_layout(row: RecordValue) -> None:
    composite = SqlType(1, "pair", -1, "C", kind="c")
    old = StoredRowType(composite, {1: list(zip("abc", TYPES, strict=True))})
    new = StoredRowType(composite, {1: [("z", INT4), None, ("c", NUMERIC), ("d", TEXT)]})
    [found] = row_codec([new], [None]).decode(row_codec([old], [None]).encode((row,)))
    assert (found, found.names) == ((row[0], row[2], None), ("z", "c", "d"))


@given(st.lists(st.none() | st.text('a "\\(),', max_size=5), min_size=1, max_size=4))
def test_a_literal_reads_as_it_was_written(fields: list[str | None]) -> None:
    assert record_fields(record_out(tuple(fields), [str] * len(fields))) == fields
