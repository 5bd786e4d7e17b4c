"""Random transactions give the same ``test_decoding`` output as in PostgreSQL 15.

Only LSNs, xids, empty transactions and the order of rows within one statement may differ.
PostgreSQL alone gets a message after each statement, which shows where that statement's rows end.
``NODEDB_CHANGES_SEED`` repeats a run.
"""

import contextlib
import os
import random
from itertools import islice, pairwise

import psycopg
import pytest

from tests.lib.cluster_process import running_cluster
from tests.lib.node_process import running
from tests.lib.random_changes import SCHEMA, random_transaction
from tests.lib.subscribers import running_postgresql

SEED = int(os.environ.get("NODEDB_CHANGES_SEED", random.randrange(1 << 30)))
CREATE_SLOT = "SELECT pg_create_logical_replication_slot('s', 'test_decoding')"
CHANGES = """
    SELECT lsn - '0/0', xid::text::bigint, data
    FROM pg_logical_slot_get_changes('s', NULL, NULL, 'include-xids', 'off')
"""
# A message has the LSN of the next WAL record, and PostgreSQL may swap the two if that is a row of
# another subtransaction. The second message keeps them apart.
BOUNDARY = """
    SELECT pg_logical_emit_message(true, 'boundary', ''), pg_logical_emit_message(false, 'boundary', '')
"""
VISIBLE = "SELECT txid_visible_in_snapshot(%s, %s::text::txid_snapshot)"


@pytest.fixture(params=["standalone", pytest.param("home", marks=pytest.mark.slow), "hash"])
def clients(request, tmp_path):
    """Give a connection to each node."""
    with contextlib.ExitStack() as stack:
        if request.param == "standalone":
            nodes = [stack.enter_context(running(tmp_path / "store"))]
        else:
            flags = "--set", f"nodedb.distribution={request.param}"
            nodes = stack.enter_context(running_cluster(tmp_path, 3, *flags)).nodes
        yield [node.connect() for node in nodes]


def run(connection, statements, *, marks_boundaries=False):
    """Return the command tag or the class of error of each statement, and the id if one asked."""
    outcomes, own_id = [], None
    for text, values, is_prepared in statements:
        cursor = connection.cursor() if is_prepared else psycopg.ClientCursor(connection)
        try:
            outcomes.append(cursor.execute(text, values, prepare=is_prepared).statusmessage)
        except psycopg.DatabaseError as error:
            if error.sqlstate is None or error.sqlstate[:2] not in ("23", "25", "3B"):
                raise
            outcomes.append(error.sqlstate[:2])
            continue
        if "txid_current" in text:
            (own_id,) = cursor.fetchone()
        if marks_boundaries and connection.info.transaction_status.name == "INTRANS":
            connection.execute(BOUNDARY)
    return outcomes, own_id


def by_statement(lines):
    """Group PostgreSQL's lines by statement, and leave out the transactions without changes."""
    groups, rows = [], []
    for line in lines:
        if line.startswith("table "):
            rows.append(line)
            continue
        if rows:
            groups.append(sorted(rows))
            rows = []
        if line == "COMMIT" and groups[-1] == ["BEGIN"]:
            groups.pop()
        elif "prefix: boundary" not in line:
            groups.append([line])
    return groups


def check_lines(changes, expected):
    lines = (line for _, _, line in changes)
    groups = [sorted(islice(lines, len(group))) for group in expected]
    assert [*groups, *lines] == expected


def check_lsns(changes):
    """As in PostgreSQL, a BEGIN may have the LSN of the line before or after it."""
    for (earlier, _, first), (later, _, second) in pairwise(changes):
        assert earlier < later or (earlier == later and "BEGIN" in (first, second)), (first, second)


def check_xid(connection, changes, own_id, before, after):
    """Check that one transaction's xid is its id, and becomes visible between two snapshots."""
    xids = {xid for _, xid, line in changes if "transactional: 0" not in line}
    if xids:
        (xid,) = xids
        assert own_id in (None, xid)
        seen = [connection.execute(VISIBLE, (xid, s)).fetchone()[0] for s in (before, after)]
        assert seen == [False, True]


def snapshot(connection):
    return connection.execute("SELECT txid_current_snapshot()::text").fetchone()[0]


@pytest.mark.timeout(1800)
@pytest.mark.parametrize("count", [50, pytest.param(2000, marks=pytest.mark.slow)])
def test_changes_are_decoded_as_in_postgresql(clients, count):
    print("seed", SEED)
    chance, placing, stream = random.Random(SEED), random.Random(SEED), []
    with running_postgresql() as server, server.connect() as oracle:
        for connection in oracle, clients[0]:
            connection.execute(SCHEMA)
            connection.execute(CREATE_SLOT)
        after = snapshot(clients[0])
        for number in range(3 * count):
            # Errors abort many transactions, so some seeds need more of them for enough lines.
            if number >= count and len(stream) > 2 * count:
                break
            statements = random_transaction(chance)
            writer, reader = placing.choices(clients, k=2)
            expected_outcomes, _ = run(oracle, statements, marks_boundaries=True)
            oracle.execute(BOUNDARY)  # This commit flushes the messages outside transactions.
            expected = by_statement(line for _, _, line in oracle.execute(CHANGES))
            try:
                outcomes, own_id = run(writer, statements)
                assert outcomes == expected_outcomes
                before, after = after, snapshot(reader)
                changes = reader.execute(CHANGES).fetchall()
                check_lines(changes, expected)
                check_xid(reader, changes, own_id, before, after)
            except (AssertionError, psycopg.Error) as error:
                error.add_note("\n".join([f"seed {SEED}, number {number}", *map(str, statements)]))
                raise
            stream += changes
    check_lsns(stream)
    assert len(stream) > 2 * count, "the generator should change rows"
