"""An application with functions, partitions, search indexes, policies and a replication slot.

Its clients file tickets while the nodes under them are replaced. Afterwards ``check`` compares what
the clients were told with the table, its indexes, its policy and the slot.
"""

import contextlib
import itertools
import re
import threading
from collections.abc import Iterator, Sequence

import psycopg
import pytest

from tests.lib.cluster_process import query, wait_for
from tests.lib.node_process import NodeProcess

SECONDS = 90
TENANTS = ("north", "south")
SCHEMA = """
CREATE EXTENSION pg_trgm;
CREATE EXTENSION vector;
CREATE ROLE north LOGIN;
CREATE ROLE south LOGIN;
CREATE TABLE ticket (
    id int, tenant text DEFAULT current_user, subject text NOT NULL, tags jsonb,
    words tsvector GENERATED ALWAYS AS (to_tsvector('english', subject)) STORED,
    PRIMARY KEY (tenant, id)
) PARTITION BY LIST (tenant);
CREATE TABLE ticket_north PARTITION OF ticket FOR VALUES IN ('north');
CREATE TABLE ticket_rest PARTITION OF ticket DEFAULT PARTITION BY HASH (id);
CREATE TABLE ticket_0 PARTITION OF ticket_rest FOR VALUES WITH (MODULUS 2, REMAINDER 0);
CREATE TABLE ticket_1 PARTITION OF ticket_rest FOR VALUES WITH (MODULUS 2, REMAINDER 1);
CREATE INDEX ON ticket USING gin (words);
CREATE INDEX ON ticket USING gin (subject gin_trgm_ops);
CREATE INDEX ON ticket USING gin (tags);
ALTER TABLE ticket ENABLE ROW LEVEL SECURITY;
CREATE POLICY own ON ticket USING (tenant = current_user);
GRANT SELECT, INSERT ON ticket TO north, south;

CREATE TABLE embedding (id int PRIMARY KEY, v vector(2));
CREATE INDEX nearest ON embedding USING hnsw (v vector_l2_ops);
CREATE FUNCTION embed() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER AS $$
BEGIN INSERT INTO embedding VALUES (NEW.id, array[NEW.id, 0]); RETURN NULL; END $$;
CREATE TRIGGER embed AFTER INSERT ON ticket FOR EACH ROW EXECUTE FUNCTION embed();

CREATE FUNCTION subject_of(n int) RETURNS text LANGUAGE sql IMMUTABLE
RETURN (array['Printers jamming', 'Passwords expired', 'Screens flickering'])[n % 3 + 1];
CREATE FUNCTION file_ticket(n int) RETURNS int LANGUAGE plpgsql AS $$
BEGIN
    INSERT INTO ticket (id, subject, tags)
    VALUES (n, subject_of(n), jsonb_build_object('queue', n % 3));
    RETURN n;
END $$;
"""
SEARCHES = (
    "words @@ to_tsquery('english', 'printer & jam')",
    "subject LIKE '%assword%'",
    """tags @> '{"queue": 2}'""",
)
"""The n-th finds the tickets whose id modulo 3 is n."""
_FILED = re.compile(r"table public\.ticket_\w+: INSERT: id\[integer\]:(\d+) ")
_NODE_IS_GONE = (None, "57P01")


class HelpDesk:
    """The application on some nodes, and what its clients were told."""

    def __init__(self, nodes: Sequence[NodeProcess]) -> None:
        self._nodes = nodes
        self._numbers = itertools.count(1)
        self._is_over = threading.Event()
        self._acknowledged: set[int] = set()
        self._unknown: set[int] = set()
        self._surprises: list[str] = []
        self._streamed: list[int] = []
        query(nodes[0], SCHEMA)
        query(nodes[0], "SELECT pg_create_logical_replication_slot('audit', 'test_decoding')")

    @contextlib.contextmanager
    def under_load(self) -> Iterator[None]:
        """Have each tenant file tickets at each node for the length of a block."""
        clients = itertools.product(self._nodes, TENANTS)
        threads = [threading.Thread(target=self._file_tickets, args=each) for each in clients]
        self._is_over.clear()
        for thread in threads:
            thread.start()
        try:
            yield
        finally:
            self._is_over.set()
            for thread in threads:
                thread.join()

    def _file_tickets(self, node: NodeProcess, tenant: str) -> None:
        while not self._is_over.wait(0.05):
            try:
                with psycopg.connect(node.dsn(user=tenant), autocommit=True) as connection:
                    while not self._is_over.is_set():
                        number = next(self._numbers)
                        self._unknown.add(number)
                        connection.execute("SELECT file_ticket(%s)", [number])
                        self._acknowledged.add(number)
            except psycopg.Error as error:
                if error.sqlstate not in _NODE_IS_GONE:
                    self._surprises.append(f"{error.sqlstate}: {error}")

    def go_on(self) -> None:
        """Wait until the clients have filed some more tickets."""
        wanted = len(self._acknowledged) + 60
        wait_for(lambda: len(self._acknowledged) > wanted or self._surprises, SECONDS, "tickets")
        assert not self._surprises

    def read_slot(self, node: NodeProcess) -> None:
        """Consume what the slot has, so that the next reader must go on from here."""
        changes = query(node, "SELECT data FROM pg_logical_slot_get_changes('audit', NULL, NULL)")
        self._streamed += [int(found[1]) for (data,) in changes if (found := _FILED.match(data))]

    def check(self) -> None:
        """Check all nodes, and that the slot has given each ticket exactly once."""
        assert not self._surprises
        for node in self._nodes:
            tickets = self.check_rows(node)
        assert self._streamed, "nothing was read from the slot before the upgrade"
        self.read_slot(self._nodes[-1])
        assert sorted(self._streamed) == tickets

    def check_rows(self, node: NodeProcess) -> list[int]:
        """Check what one node shows; returns the tickets' ids in order."""
        tenants = dict(query(node, "SELECT id, tenant FROM ticket"))
        assert self._acknowledged <= tenants.keys() <= self._unknown
        tickets = sorted(tenants)
        assert _ids(node.connect(), "SELECT id FROM embedding") == tickets
        partitions = "SELECT DISTINCT tableoid::regclass::text, tenant FROM ticket ORDER BY 1"
        expected = [("ticket_0", "south"), ("ticket_1", "south"), ("ticket_north", "north")]
        assert query(node, partitions) == expected
        _check_searches(node, tickets)
        for tenant, other in itertools.permutations(TENANTS):
            _check_policy(node, tenant, other, [n for n in tickets if tenants[n] == tenant])
        return tickets


def wait_for_renewal(node: NodeProcess) -> None:
    """Wait until the cluster has rebuilt the search indexes of the earlier release."""
    outdated = "TABLE nodedb_internal.outdated_indexes"
    wait_for(lambda: not query(node, outdated), SECONDS, "renewed indexes")


def _ids(connection: psycopg.Connection, text: str) -> list[int]:
    return sorted(number for (number,) in connection.execute(text))


def _check_searches(node: NodeProcess, tickets: list[int]) -> None:
    wait_for_renewal(node)
    connection = node.connect(options="-c enable_seqscan=off")
    for remainder, condition in enumerate(SEARCHES):
        search = f"SELECT id FROM ticket WHERE {condition}"
        assert "Index Cond" in str(connection.execute(f"EXPLAIN {search}").fetchall())
        assert _ids(connection, search) == [n for n in tickets if n % 3 == remainder]
    connection.execute("SET hnsw.ef_search = 1000")
    for number in (tickets[0], tickets[-1]):
        search = f"SELECT id FROM embedding ORDER BY v <-> '[{number},0]' LIMIT 1"
        assert "using nearest" in str(connection.execute(f"EXPLAIN {search}").fetchall())
        assert _ids(connection, search) == [number]


def _check_policy(node: NodeProcess, tenant: str, other: str, own: list[int]) -> None:
    connection = node.connect(user=tenant)
    assert _ids(connection, "SELECT id FROM ticket") == own
    with pytest.raises(psycopg.errors.InsufficientPrivilege, match="row-level security"):
        connection.execute("INSERT INTO ticket VALUES (0, %s, 'Forged')", [other])
