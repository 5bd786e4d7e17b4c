"""pgcrypto: PostgreSQL decrypts what a node encrypts and the reverse; costly hashes block no one."""

from __future__ import annotations

import hashlib
import os
import secrets
import signal
import tempfile
from concurrent.futures import ThreadPoolExecutor
from itertools import permutations
from pathlib import Path
from typing import TYPE_CHECKING, Any, NamedTuple

import bcrypt
import psycopg
import pytest
from cryptography.hazmat.primitives.asymmetric import rsa

from sql.extensions.pgcrypto import packets
from sql.extensions.pgcrypto.algorithms import StringToKey, cipher_of
from sql.extensions.pgcrypto.packets import long_number, packet
from tests.lib.cluster_process import wait_for

if TYPE_CHECKING:
    from collections.abc import Iterator

    from tests.lib.node_process import NodeProcess
    from tests.lib.servers import Serve

ENDLESS = "'$2a$31$......................'"
TEXT = "Grüße\n" * 20_000
OPTIONS = (
    "",
    *(f"cipher-algo={name}" for name in ("bf", "3des", "cast5", "aes192", "aes256")),
    "sess-key=1, cipher-algo=aes256, s2k-cipher-algo=bf",
    "disable-mdc=1, cipher-algo=cast5",
    "disable-mdc=1, compress-algo=1",
    "compress-algo=2, compress-level=1, unicode-mode=1",
    "s2k-mode=0, s2k-digest-algo=md5, cipher-algo=aes256",
    "s2k-mode=1, s2k-digest-algo=ripemd160",
    "s2k-count=1024, s2k-digest-algo=sha512",
)
WITH_LEGACY_CIPHERS = (
    "openssl_conf=a\n[a]\nproviders=b\n[b]\ndefault=c\nlegacy=c\n[c]\nactivate=1\n"
)


class KeyPair(NamedTuple):
    public: bytes
    secret: bytes
    """Under the password ``open``."""


def key_pair(algorithm: int, public: tuple[int, ...], secret: tuple[int, ...]) -> KeyPair:
    head = b"\4" + bytes(4) + bytes([algorithm]) + b"".join(map(long_number, public))
    numbers = b"".join(map(long_number, secret))
    derivation, initial = StringToKey(3, 2, b"8 bytes.", 96), b"sixteen bytes..."
    plain = numbers + hashlib.sha1(numbers).digest()
    hidden = cipher_of(7).encrypt(derivation.key(b"open", 16), plain, initial)
    tail = b"\xfe\7" + derivation.specifier() + initial + hidden
    return KeyPair(packet(packets.PUBLIC_SUBKEY, head), packet(packets.SECRET_SUBKEY, head + tail))


@pytest.fixture(scope="module", params=["RSA", "Elgamal"])
def pair(request: pytest.FixtureRequest) -> KeyPair:
    if request.param == "RSA":
        r = rsa.generate_private_key(65537, 2048).private_numbers()
        made = key_pair(1, (r.public_numbers.n, 65537), (r.d, r.q, r.p, r.iqmp))
    else:
        prime, exponent = 2**1279 - 1, secrets.randbits(300)
        made = key_pair(16, (prime, 5, pow(5, exponent, prime)), (exponent,))
    print("secret key:", made.secret.hex())
    return made


@pytest.fixture(scope="module")
def own_node(serve: Serve, tmp_path_factory: pytest.TempPathFactory) -> Iterator[NodeProcess]:
    with serve(tmp_path_factory.mktemp("pgcrypto")) as node:
        node.connect().execute("CREATE EXTENSION pgcrypto")
        yield node


@pytest.fixture
def ours(own_node: NodeProcess) -> Iterator[psycopg.Connection]:
    with own_node.connect() as connection:
        yield connection


@pytest.fixture(scope="module")
def theirs() -> Iterator[psycopg.Connection]:
    servers = pytest.importorskip("bench.servers")
    with tempfile.TemporaryDirectory() as name, pytest.MonkeyPatch.context() as patch:
        folder = Path(name)
        folder.chmod(0o755)
        (folder / "openssl.cnf").write_text(WITH_LEGACY_CIPHERS)
        patch.setenv("OPENSSL_CONF", str(folder / "openssl.cnf"))
        try:
            servers.find_program("initdb")
        except servers.Unavailable as error:
            pytest.skip(str(error))
        with servers.postgresql(folder / "server") as server, server.connect() as connection:
            patch.undo()
            connection.execute("CREATE EXTENSION pgcrypto")
            yield connection


def value(connection: psycopg.Connection, call: str, *arguments: object) -> Any:
    ((found,),) = connection.execute(f"SELECT {call}", arguments or None, binary=True)
    return found


def test_messages_for_a_password(ours: psycopg.Connection, theirs: psycopg.Connection) -> None:
    for sender, receiver in permutations((ours, theirs)):
        for options in OPTIONS:
            armored = value(sender, "armor(pgp_sym_encrypt(%s, 'pw', %s))", TEXT[:9000], options)
            plain = value(receiver, "pgp_sym_decrypt(dearmor(%s), 'pw')", armored)
            assert plain == TEXT[:9000], options
        for length in (0, 185, 186, 8377, 8378, 65489, 65530, 200_000):
            message = value(sender, "pgp_sym_encrypt_bytea(%s, 'pw')", bytes(length))
            assert value(receiver, "pgp_sym_decrypt_bytea(%s, 'pw')", message) == bytes(length)


def test_messages_for_a_key(
    ours: psycopg.Connection, theirs: psycopg.Connection, pair: KeyPair
) -> None:
    for sender, receiver in permutations((ours, theirs)):
        for options in ("", "cipher-algo=aes256, compress-algo=1"):
            message = value(sender, "pgp_pub_encrypt(%s, %s, %s)", TEXT, pair.public, options)
            assert value(receiver, "pgp_pub_decrypt(%s, %s, 'open')", message, pair.secret) == TEXT
            assert len({value(receiver, "pgp_key_id(%s)", each) for each in (message, *pair)}) == 1


def test_wrong_keys(ours: psycopg.Connection, theirs: psycopg.Connection, pair: KeyPair) -> None:
    message = value(ours, "pgp_pub_encrypt('a', %s)", pair.public)
    for_another = message[:6] + bytes([message[6] ^ 1]) + message[7:]
    for call, *arguments in (
        ("pgp_pub_decrypt(%s, %s)", message, pair.secret),
        ("pgp_pub_decrypt(%s, %s, 'shut')", message, pair.secret),
        ("pgp_pub_decrypt(%s, %s)", message, pair.public),
        ("pgp_pub_decrypt(%s, %s, 'open')", for_another, pair.secret),
        ("pgp_pub_decrypt(%s, %s, 'open')", message[:-1], pair.secret),
        ("pgp_pub_encrypt('a', %s)", pair.secret),
        ("pgp_pub_encrypt('a', %s)", pair.public * 2),
        ("pgp_pub_encrypt('a', %s)", pair.public[:-1]),
    ):
        errors = []
        for connection in (ours, theirs):
            with pytest.raises(psycopg.errors.ExternalRoutineInvocationException) as caught:
                value(connection, call, *arguments)
            errors.append(caught.value.diag.message_primary)
        assert errors[0] == errors[1], call


@pytest.mark.parametrize("cipher", ["bf", "blowfish-ecb", "bf-cfb", "cast5", "des", "des-ecb"])
def test_legacy_ciphers(ours: psycopg.Connection, theirs: psycopg.Connection, cipher: str) -> None:
    for length in (1, 3, 5, 10, 11, 16, 56, 60):
        arguments = bytes(range(1, length + 1)), b"start", cipher
        hidden = value(theirs, "encrypt_iv('some more than a block', %s, %s, %s)", *arguments)
        assert value(ours, "encrypt_iv('some more than a block', %s, %s, %s)", *arguments) == hidden
        plain = value(ours, "decrypt_iv(%s, %s, %s, %s)", hidden, *arguments)
        assert plain == b"some more than a block"


def test_no_damaged_message_or_key_is_a_fault(ours: psycopg.Connection, pair: KeyPair) -> None:
    message = value(ours, "pgp_pub_encrypt('a', %s, 'compress-algo=1')", pair.public)
    for call, data, *more in (
        ("pgp_pub_decrypt(%s, %s, 'open')", message, pair.secret),
        ("pgp_pub_encrypt('a', %s)", pair.public),
        ("pgp_sym_decrypt(%s, 'pw')", value(ours, "pgp_sym_encrypt('a', 'pw', 'sess-key=1')")),
    ):
        refusals = set()
        for at in (*range(16), *range(16, len(data), 29), len(data) - 1):
            for damaged in (data[:at], data[:at] + bytes([data[at] ^ 0x11]) + data[at + 1 :]):
                try:
                    value(ours, call, damaged, *more)
                except psycopg.Error as error:
                    refusals.add(error.sqlstate)
        assert refusals == {"39000"}, call


def test_what_is_unpacked_counts_as_memory(ours: psycopg.Connection) -> None:
    message = value(ours, "pgp_sym_encrypt(repeat('a', 20000000), 'pw', 'compress-algo=1')")
    ours.execute("SET query_memory_limit = '8MB'")
    with pytest.raises(psycopg.errors.OutOfMemory):
        value(ours, "pgp_sym_decrypt(%s, 'pw')", message)


def computing_processes(node: NodeProcess) -> set[int]:
    children = Path(f"/proc/{node.process_id}/task/{node.process_id}/children").read_text().split()
    found = set()
    for child in children:
        try:
            if b"nodedb.runtime.workers" in Path(f"/proc/{child}/cmdline").read_bytes():
                found.add(int(child))
        except OSError:
            continue
    return found


@pytest.mark.one_node
def test_a_costly_hash_lets_others_run_and_can_be_cancelled(
    own_node: NodeProcess, ours: psycopg.Connection
) -> None:
    other = own_node.connect()
    is_running = (
        "count(*) FROM pg_stat_activity WHERE query LIKE 'SELECT crypt%' AND state = 'active'"
    )
    with ThreadPoolExecutor() as pool:
        endless = pool.submit(value, ours, f"crypt('a', {ENDLESS})")
        wait_for(lambda: value(other, is_running), 20, "the hash")
        hashed = value(other, "crypt('b', gen_salt('bf', 9))")
        assert bcrypt.checkpw(b"b", hashed.encode())
        before = computing_processes(own_node)
        ours.cancel()
        with pytest.raises(psycopg.errors.QueryCanceled):
            endless.result()
    wait_for(lambda: len(before - computing_processes(own_node)) == 1, 20, "its process's end")
    for idle in computing_processes(own_node):
        os.kill(idle, signal.SIGKILL)
    assert value(ours, "crypt('b', %s)", hashed) == hashed


@pytest.mark.sample(3)
@pytest.mark.parametrize(
    "text",
    [
        "SELECT crypt(v, salt) FROM salts WHERE id = 1",
        "SELECT count(*) FROM salts WHERE crypt(v, salt) = v",
        "UPDATE salts SET v = crypt(v, salt) WHERE id = 1",
        f"INSERT INTO salts VALUES (2, crypt('a', {ENDLESS}), '')",
        "CREATE INDEX ON salts (crypt(v, salt))",
        f"DO $$ DECLARE t text; BEGIN t := crypt('a', {ENDLESS}); END $$",
        "SELECT crypt('a', '_zzzzsalt')",
        "SELECT crypt(repeat('a', 20000000), '$1$salt')",
    ],
)
def test_the_time_limit_ends_a_costly_hash(ours: psycopg.Connection, text: str) -> None:
    ours.execute("CREATE TABLE IF NOT EXISTS salts (id int PRIMARY KEY, v text, salt text)")
    ours.execute(f"INSERT INTO salts VALUES (1, 'a', {ENDLESS}) ON CONFLICT DO NOTHING")
    ours.execute("SET statement_timeout = '100ms'")
    with pytest.raises(psycopg.errors.QueryCanceled):
        ours.execute(text)


def test_a_prepared_login_leaves_the_fast_path(ours: psycopg.Connection) -> None:
    ours.execute("CREATE TABLE logins (id int PRIMARY KEY, hash text)")
    ours.execute("INSERT INTO logins VALUES (1, crypt('right', gen_salt('bf', 8)))")
    text = "SELECT hash = crypt(%s, hash) FROM logins WHERE id = %s"
    for password in ("right", "wrong") * 3:
        assert ours.execute(text, (password, 1), prepare=True).fetchall() == [
            (password == "right",)
        ]
