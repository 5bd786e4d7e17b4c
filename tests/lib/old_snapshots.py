"""Tables whose rows are replaced, and reads that must show the versions from before."""

from random import Random

ROW_COUNT = 12_000
FAULTS_MAX = 100
IDS = Random(1).sample(range(1, ROW_COUNT + 1), 2000)
WIDE_COUNT, WIDE_LENGTH = 120, 30_000


def fill(connection, table: str, distribution: str = "home") -> None:
    options = f"WITH (distribution = '{distribution}')"
    connection.execute(
        f"CREATE TABLE {table} (id int PRIMARY KEY, kind int, n int, pad text) {options};"
        f" CREATE INDEX ON {table} (kind);"
        f" CREATE TABLE {table}_wide (id int PRIMARY KEY, n int, body text) {options}"
    )
    connection.execute(
        f"INSERT INTO {table} SELECT n, n * 31 % 200, 1, repeat(md5(n::text), 14)"
        f" FROM generate_series(1, {ROW_COUNT}) n"
    )
    chance = Random(1)
    with connection.cursor().copy(f"COPY {table}_wide FROM STDIN") as copy:
        for key in range(WIDE_COUNT):
            copy.write_row((key, 1, chance.randbytes(WIDE_LENGTH // 2).hex()))
    connection.execute("ANALYZE")


def replace_rows(connection, table: str) -> None:
    """The oldest version of a wide row then lacks its long value, which a later one has."""
    connection.execute(f"UPDATE {table} SET n = 2, kind = kind + 200")
    connection.execute(f"DELETE FROM {table} WHERE id % 3 = 0")
    for _ in range(3):
        connection.execute(f"UPDATE {table}_wide SET n = n + 1")
    connection.execute(f"DELETE FROM {table}_wide")
    connection.execute("CHECKPOINT")


def _summing(text: str, total: int, *values):
    def read(connection, table: str) -> None:
        assert (
            sum(row[0] for row in connection.execute(text.format(table), values or None)) == total
        )

    return read


def _points(connection, table: str) -> None:
    for key in IDS[:300]:
        text = f"SELECT n FROM {table} WHERE id = %s"
        assert connection.execute(text, (key,), prepare=True).fetchall() == [(1,)]


def _short_ranges(connection, table: str) -> None:
    for key in range(1, ROW_COUNT, 100):
        text = f"SELECT n FROM {table} WHERE id >= %s ORDER BY id LIMIT 20"
        assert connection.execute(text, (key,), prepare=True).fetchall() == [(1,)] * 20


def _copy(connection, table: str) -> None:
    with connection.cursor().copy(f"COPY {table} TO STDOUT") as copy:
        assert [row[2] for row in copy.rows()] == ["1"] * ROW_COUNT


READS = {
    "scan": _summing("SELECT sum(n) FROM {} WHERE pad > ''", ROW_COUNT),
    "backwards": _summing("SELECT n FROM {} ORDER BY id DESC LIMIT 6000", 6000),
    "keys": _summing("SELECT n FROM {} WHERE id = ANY(%s)", len(IDS), IDS),
    "index": _summing("SELECT n FROM {} WHERE kind = ANY('{{1, 50, 77, 90, 120}}')", 300),
    "points": _points,
    "short ranges": _short_ranges,
    "copy": _copy,
    "wide": _summing("SELECT n * length(body) FROM {}_wide", WIDE_COUNT * WIDE_LENGTH),
}


def assert_fetched(reads) -> None:
    assert max(each.iteration_faults for each in reads) <= FAULTS_MAX
    assert sum(each.fetched_pages for each in reads) > 10 * sum(each.faults for each in reads)
