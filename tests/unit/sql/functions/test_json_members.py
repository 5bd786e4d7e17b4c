"""A long container that is asked again and again is read once, and never mistaken for another."""

import json

from sql.functions import json_members
from sql.functions.json_functions import element, member


def test_a_loop_over_the_elements_reads_the_text_a_few_times(monkeypatch) -> None:
    decode, read = json_members._decode, []
    monkeypatch.setattr(json_members, "_decode", lambda text: read.append(1) or decode(text))
    text = json.dumps([{"n": number} for number in range(300)])
    assert [element(text, at) for at in range(301)] == [f'{{"n": {n}}}' for n in range(300)] + [
        None
    ]
    assert (element(text, -300), element(text, -301)) == ('{"n": 0}', None)
    assert len(read) < 10


def test_texts_of_one_length_keep_their_own_members() -> None:
    for number in range(100, 200):
        text = json.dumps({"padding": "x" * 600, "n": number})
        assert [member(text, "n") for _ in range(6)] == [str(number)] * 6
    assert 0 < len(json_members._kept) <= json_members.TEXTS_MAX
