"""The numbering of ctids."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from sql.errors import NumericValueOutOfRange
from sql.functions.columns.row_addresses import address_of, is_page, number_at
from sql.types.binary import tid_recv, tid_send
from sql.types.scalar_text import tid_in, tid_out

EDGES = [-(1 << 75), -(1 << 31), 0, 1 << 22, 1 << 27, 1 << 31, 1 << 32, 1 << 300]
numbers = st.builds(int.__add__, st.sampled_from(EDGES), st.integers(-2, 2))
serials = st.one_of(st.sampled_from([0, (1 << 32) - 1]), st.integers(0, (1 << 32) - 1))


@given(numbers, serials)
def test_a_ctid_gives_its_number_back(number, serial):
    ctid = address_of(number, serial)
    assert not is_page(ctid)
    assert number_at(tid_in(tid_out(ctid))) == number


@given(numbers, serials, serials)
def test_ctids_have_the_order_of_their_numbers(number, first, second):
    assert address_of(number, first) < address_of(number + 1, second)


@given(numbers, serials, st.integers(1, 2047))
def test_nearby_serials_give_different_ctids(number, serial, distance):
    assert address_of(number, serial) != address_of(number, (serial + distance) % (1 << 32))


@given(numbers, serials)
def test_a_ctid_fits_signed_numbers_or_is_refused_when_cut(number, serial):
    block, offset = ctid = address_of(number, serial)
    if -(1 << 31) <= number < 1 << 32:
        assert tid_recv(tid_send(ctid)) == ctid
        assert block < 1 << 31
        assert 0 < offset < 1 << 15
    else:
        with pytest.raises(NumericValueOutOfRange, match="lost its leading digits"):
            number_at((block & (1 << 48) - 1, offset))
