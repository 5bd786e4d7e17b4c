"""Frames of forwarded sessions: golden bytes of wire version 1, partial frames, and garbage."""

from random import Random

import pytest

from nodedb.session.peers import message as f

STATE = f.SessionState(
    f.SettingsState({"a": "1"}, {"b": "2"}, {"c": "3"}, (("d", None, "4"),), ("e.f",)),
    (f.PreparedState("p", "SELECT 1", (23, 0), is_sql=False, prepared_at=5),),
    ("gone",),
    ("channel",),
    f.SequenceState({16384: 7}, 16384),
)
STATE_HEX = (
    "9b95"
    "81a161a131" "81a162a132" "81a163a133" "9193a164c0a134" "91a3652e66"
    "919ca170a853454c454354203192" "1700" "c2050000c090c0c0c0"
    "91a4676f6e65" "91a76368616e6e656c" "9381cd400007cd4000c0" "c0c0c090c0c0"
)  # fmt: skip
EARLIER_HEX = (
    "9895"
    "81a161a131" "81a162a132" "81a163a133" "9193a164c0a134" "91a3652e66"
    "9198a170a853454c454354203192" "1700" "c2050000c0"
    "91a4676f6e65" "91a76368616e6e656c" "9281cd400007cd4000c0" "c0c0"
)  # fmt: skip
"""The same state in wire version 14."""
GOLDEN: list[tuple[int, f.Header | None, bytes, str]] = [
    (f.DATA, None, b"abc", "4400000000616263"),
    (f.PART, None, b"abc", "5400000000616263"),
    (f.BATCH, f.BatchBegin(3), b"Q", "42000000119f03c0c000c0a0c000c2c40000c2c2c0c051"),
    (
        f.BATCH,
        f.BatchBegin(3, STATE, f.BlockState(9, has_snapshot=True), 250),
        b"",
        f"42{len(STATE_HEX) // 2 + 22:08x}9f03{STATE_HEX}9509c390c0c0ccfac0a0c000c2c40000c2c2c0c0",
    ),
    (f.CANCEL, f.Cancel("why"), b"", "580000000591a3776879"),
    (f.PING, None, b"", "5000000000"),
    (f.PONG, None, b"", "7000000000"),
    (f.COPY_IN, None, b"G", "470000000047"),
    (f.SKIP, None, b"", "5300000000"),
    (f.TURN, None, b"", "4600000000"),
    (f.HOLD, None, b"", "4800000000"),
    (f.EFFECT, None, b"", "5900000000"),
    (f.DISMISS, None, b"", "5a00000000"),
    (f.GO, None, b"", "4f00000000"),
    (
        f.END,
        f.BatchEnd(3, "I", None, 4, 5, ""),
        b"C",
        "450000000f9d03a149c00405a0c0c290c0c0c0c243",
    ),
    (f.REFUSED, f.RefusalHeader("no"), b"", "520000000794a26e6fc2c2c2"),
    (f.LOG, f.LogPart("l", 20, is_last=True), b"x", "4c0000000593a16c14c378"),
]


@pytest.mark.parametrize(("kind", "header", "data", "golden"), GOLDEN)
def test_golden_bytes(kind: int, header: f.Header | None, data: bytes, golden: str) -> None:
    (frame,) = f.frames(kind, header, data)
    assert frame.hex() == golden
    assert f.decode_frame(frame) == (kind, header, data)


def test_a_batch_with_the_transaction_number_of_release_0_6_is_understood() -> None:
    _, header, _ = f.decode_frame(bytes.fromhex("420000000e9b03c0c000c0a0c007c2c401780251"))
    assert (header.number, header.hint, header.round_trips) == (3, b"x", 2)


def test_every_kind_has_golden_bytes() -> None:
    assert {kind for kind, *_ in GOLDEN} == f.KINDS


def test_golden_bytes_of_a_request() -> None:
    prime = f.Prime(1000, 10, 5, "192.0.2.1:7", 123, STATE)
    payload = f.encode_prime(prime)
    assert payload.hex() == f"9acd03e80a05ab3139322e302e322e313a377b{STATE_HEX}a000a0c2"
    without_system_user = f"98cd03e80a05ab3139322e302e322e313a377b{STATE_HEX}a000"
    assert f.decode_prime(bytes.fromhex(without_system_user)) == prime
    assert f.decode_prime(payload) == prime
    # The release before has no ``server_address``.
    # Nor has it ``literal_settings``.
    state_hex = EARLIER_HEX.replace("9198a170", "9197a170").replace("c2050000c0", "c2050000")
    before = bytes.fromhex(f"96cd03e80a05ab3139322e302e322e313a377b{state_hex}")
    assert f.decode_prime(before) == prime


@pytest.mark.parametrize(
    "size", [0, 1, f.FRAME_DATA_BYTES_MAX, f.FRAME_DATA_BYTES_MAX + 1, 1 << 20]
)
@pytest.mark.parametrize("kind", [f.BATCH, f.DATA, f.END, f.COPY_IN])
def test_chunks(kind: int, size: int) -> None:
    header = f.BatchBegin(1) if kind == f.BATCH else None
    if kind == f.END:
        header = f.BatchEnd(1, "I", None, 0, 0, "")  # type: ignore[assignment]
    data = Random(size).randbytes(size)
    decoded = [f.decode_frame(frame) for frame in f.frames(kind, header, data)]
    assert b"".join(part for *_, part in decoded) == data
    assert all(len(part) <= f.FRAME_DATA_BYTES_MAX for *_, part in decoded)
    kinds = [kind for kind, *_ in decoded]
    if kind in (f.BATCH, f.DATA):
        assert kinds == [kind] + [f.DATA] * (len(kinds) - 1)
    else:
        assert kinds == [f.PART] * (len(kinds) - 1) + [kind]


def test_output_ends_with_whole_messages() -> None:
    kinds = [
        f.decode_frame(frame)[0] for frame in f.output_frames(bytes(3 * f.FRAME_DATA_BYTES_MAX))
    ]
    assert kinds == [f.PART, f.PART, f.DATA]


def test_garbage() -> None:
    rng = Random(4)
    frames = [f.frames(kind, header, data)[0] for kind, header, data, _ in GOLDEN]
    for number in range(3000):
        if number % 2:
            chunk = rng.randbytes(rng.randrange(40))
        else:
            spoiled = bytearray(rng.choice(frames))
            spoiled[rng.randrange(len(spoiled))] = rng.randrange(256)
            chunk = bytes(spoiled[: rng.randrange(len(spoiled) + 1)])
        try:
            kind, _, _ = f.decode_frame(chunk)
        except f.BadFrame:
            continue
        assert kind in f.KINDS, f"seed 4, chunk {number}"
    with pytest.raises(f.BadFrame):
        f.decode_prime(b"\x91\x01")


def test_the_shorter_headers_of_the_last_release_are_read():
    begin = f.decode_frame(bytes.fromhex("420000000d9b03c0c000c0a0c000c2c4000051"))
    end = f.decode_frame(bytes.fromhex("450000000d9b03a149c00405a0c0c290c0c043"))
    assert (begin[1], end[1]) == (f.BatchBegin(3), f.BatchEnd(3, "I", None, 4, 5, ""))
