"""PostgreSQL's encodings: every character, and the words in which what is none is refused."""

from pathlib import Path

import pytest
from encoding_codes import CODE_POINTS, codes_of, digest_of

from sql.errors import CharacterNotInRepertoire, SqlError, UntranslatableCharacter
from sql.types.encodings.encoding import Encoding, encoding_named

DIGESTS = dict(
    line.split(" ", 1)
    for line in (Path(__file__).parent / "encoding_digests.txt").read_text("utf-8").splitlines()
)


def named(name: str) -> Encoding:
    encoding = encoding_named(name)
    assert encoding is not None
    return encoding


def has(call: object, value: object) -> object:
    try:
        return call(value)  # type: ignore[operator]
    except SqlError:
        return None


def homeless(shown: str, name: str) -> str:
    return (
        f'character with byte sequence {shown} in encoding "{name}" has no equivalent '
        'in encoding "UTF8"'
    )


@pytest.mark.thorough
@pytest.mark.sample(1)
@pytest.mark.parametrize("name", DIGESTS)
def test_characters_are_those_of_postgresql(name: str) -> None:
    encoding = named(name)
    assert encoding.name == name
    texts = {
        code: text for code in codes_of(name) if (text := has(encoding.decode, code)) is not None
    }
    codes = {
        text: code
        for text in map(chr, CODE_POINTS)
        if (code := has(encoding.encode, text)) is not None
    }
    assert f"{digest_of(texts)} {digest_of(codes)}" == DIGESTS[name]


@pytest.mark.parametrize(
    ("name", "raw", "message"),
    [
        ("WIN1252", b"a\x81", homeless("0x81", "WIN1252")),
        ("EUC_JP", b"a\xa1", 'invalid byte sequence for encoding "EUC_JP": 0xa1'),
        ("EUC_JP", b"\xa1\xa1\xa1 b", 'invalid byte sequence for encoding "EUC_JP": 0xa1 0x20'),
        ("EUC_JP", b"\xfe\xfe", homeless("0xfe 0xfe", "EUC_JP")),
        ("EUC_JP", b"\x8f\xa1", 'invalid byte sequence for encoding "EUC_JP": 0x8f 0xa1'),
        ("SJIS", b"\x81", 'invalid byte sequence for encoding "SJIS": 0x81'),
        ("SJIS", b"\xf0\x40", homeless("0xf0 0x40", "SJIS")),
        ("GB18030", b"ab\x81\x30\x81",
         'invalid byte sequence for encoding "GB18030": 0x81 0x30 0x81'),
        ("GB18030", b"\x84\x32\xa4\x30", homeless("0x84 0x32 0xa4 0x30", "GB18030")),
        ("UTF8", b"a\xff", 'invalid byte sequence for encoding "UTF8": 0xff'),
        ("SQL_ASCII", b"a\xff", 'invalid byte sequence for encoding "UTF8": 0xff'),
    ],
)  # fmt: skip
def test_bytes_that_are_no_text_and_text_without_a_place(
    name: str, raw: bytes, message: str
) -> None:
    kind = UntranslatableCharacter if "equivalent" in message else CharacterNotInRepertoire
    with pytest.raises(kind) as caught:
        named(name).decode(raw)
    assert caught.value.message == message


def test_a_character_that_an_encoding_lacks() -> None:
    for name in ("LATIN1", "EUC_KR", "SHIFT_JIS_2004"):
        with pytest.raises(UntranslatableCharacter) as caught:
            named(name).from_utf8("x 🐘".encode())
        assert caught.value.message == (
            'character with byte sequence 0xf0 0x9f 0x90 0x98 in encoding "UTF8" has no equivalent '
            f'in encoding "{name}"'
        )


def test_characters_written_as_two() -> None:
    for name, raw in (
        ("EUC_JIS_2004", b"x\xa4\xf7\xa4\xab"),
        ("SHIFT_JIS_2004", b"x\x82\xf5\x82\xa9"),
    ):
        assert named(name).decode(raw) == "xか゚か"
        assert named(name).encode("xか゚か") == raw


def test_names() -> None:
    for name, found in {
        "iso 8859-1": "LATIN1", "Windows-1252": "WIN1252", " UTF-8": "UTF8", "unicode": "UTF8",
        "shift_jis": "SJIS", "mskanji": "SJIS", "koi8": "KOI8R", "abc": "WIN1258",
    }.items():  # fmt: skip
        assert named(name).name == found
    assert encoding_named("klingon") is None
    assert encoding_named("") is None
