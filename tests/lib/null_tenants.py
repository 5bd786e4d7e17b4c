"""Tables with a nullable tenant, and statements that must answer as they do without sharding."""

SHARDED = "WITH (distribute_by = 't NULL')"
TABLES = """
CREATE TABLE orgs (t {kind} NOT NULL UNIQUE, n int) {plain};
CREATE TABLE a (id int PRIMARY KEY, t {kind} REFERENCES orgs (t) ON DELETE SET NULL, n int, m int,
    tags int[], body text, twice int GENERATED ALWAYS AS (coalesce(n, 0) * 2) VIRTUAL,
    UNIQUE (t, n), UNIQUE NULLS NOT DISTINCT (m, t)) {option};
CREATE TABLE b (t {kind}, n int, UNIQUE NULLS NOT DISTINCT (t, n),
    FOREIGN KEY (t, n) REFERENCES a (t, n) ON DELETE SET NULL (t) ON UPDATE CASCADE) {option};
CREATE TABLE p (id int PRIMARY KEY, t {kind}, a_id int REFERENCES a ON DELETE CASCADE)
    PARTITION BY RANGE (id) {option};
CREATE TABLE low PARTITION OF p FOR VALUES FROM (0) TO (5);
CREATE TABLE high PARTITION OF p DEFAULT;
CREATE INDEX ON a (n);
CREATE INDEX ON a USING gin (tags);
INSERT INTO orgs SELECT g::text::{kind}, g FROM generate_series(1, 5) g;
INSERT INTO a SELECT g, nullif(g % 4, 0)::text::{kind}, g, g, ARRAY[g % 3] FROM generate_series(1, 24) g;
INSERT INTO b SELECT t, n FROM a WHERE id < 10;
INSERT INTO p SELECT id, t, id + 2 FROM a WHERE id < 10
"""
_MOVE = "UPDATE {} SET t = {} WHERE CURRENT OF c RETURNING *"
READS = (
    "SELECT * FROM a WHERE id = 4",
    "SELECT * FROM a WHERE id IN (3, 4, 8)",
    "SELECT id FROM a WHERE t IS NULL",
    "SELECT id FROM a WHERE t IS NULL AND id = 8",
    "SELECT id, body FROM a WHERE t IS NULL AND n > 4",
    "SELECT id FROM a WHERE t IS NULL AND m = 4",
    "SELECT id FROM a WHERE t IS NOT NULL",
    "SELECT id FROM a WHERE t IS NOT DISTINCT FROM NULL",
    "SELECT id FROM a WHERE t IS DISTINCT FROM '1'",
    "SELECT id FROM a WHERE t = NULL OR t IN ('1', NULL)",
    "SELECT id, body FROM a WHERE t > '2'",
    "SELECT id, body FROM a WHERE t < '2'",
    "SELECT id, body FROM a WHERE (t, id) > ('3', 7)",
    "SELECT id, body FROM a WHERE n BETWEEN 3 AND 9",
    "SELECT id, t FROM a WHERE tags @> '{1}'",
    "SELECT id, body FROM a WHERE tags @> '{1}' OR n = 8 OR id = 12",
    "SELECT ARRAY(SELECT id FROM a ORDER BY t, id), ARRAY(SELECT id FROM a ORDER BY t DESC, id DESC)",
    "SELECT ARRAY(SELECT id FROM a ORDER BY t NULLS FIRST, id LIMIT 9)",
    "SELECT min(t), max(t), count(t), count(DISTINCT t), count(*) FROM a",
    "SELECT t, count(*), sum(n) FROM a GROUP BY t",
    "SELECT count(*) FROM a WHERE t IS NULL",
    "SELECT DISTINCT t FROM p",
    "SELECT a.id, b.n FROM a JOIN b USING (t) WHERE b.n < 5",
    "SELECT a.id, b.n FROM a JOIN b ON a.t IS NOT DISTINCT FROM b.t WHERE b.n < 5",
    "SELECT a.id, b.n FROM a FULL JOIN b ON a.t = b.t AND a.n = b.n",
    "SELECT o.n, a.id FROM orgs o LEFT JOIN a USING (t) WHERE a.t IS NULL",
    "SELECT p.id, x.id FROM p LEFT JOIN a x ON x.t = p.t AND x.id = p.id",
    "SELECT id FROM a WHERE t NOT IN (SELECT t FROM b)",
    "SELECT id FROM a WHERE NOT EXISTS (SELECT FROM b WHERE b.t = a.t)",
    "SELECT g, a::text, twice, a.xmin IS NULL, a.xmax IS NULL, a.cmin IS NULL, a.ctid IS NULL"
    " FROM generate_series(23, 25) g LEFT JOIN a ON id = g",
    "SELECT id, xmin IS NULL FROM p",
    "SELECT n FROM b WHERE ctid = (SELECT ctid FROM b WHERE n = 4)",
    "SELECT p.id, a.id FROM p JOIN a ON a.id = a_id FOR UPDATE",
)
WRITES = (
    "INSERT INTO a (id, m) VALUES (1, 30)",
    "INSERT INTO a (id, t, m) VALUES (4, '1', 30)",
    "INSERT INTO a (id, n, m) VALUES (30, 4, 30) RETURNING xmax = 0",
    "INSERT INTO a (id, m) VALUES (31, 4)",
    "INSERT INTO b VALUES (NULL, 4)",
    "INSERT INTO b VALUES (NULL, 99), (NULL, NULL)",
    "INSERT INTO p VALUES (20, NULL, 99)",
    "INSERT INTO p VALUES (20, NULL, 30)",
    "INSERT INTO a (id, m) VALUES (31, 4) ON CONFLICT (t, m) DO UPDATE SET body = 'x' RETURNING id, xmax = 0",
    "INSERT INTO a (id, m) VALUES (13, 40) ON CONFLICT (id) DO UPDATE SET t = excluded.t RETURNING *",
    "INSERT INTO a (id, t) VALUES (16, '2') ON CONFLICT (id) DO UPDATE SET t = excluded.t RETURNING *",
    "INSERT INTO b VALUES (NULL, 8), (NULL, 77) ON CONFLICT DO NOTHING RETURNING *",
    "UPDATE a SET body = repeat(md5(id::text), 900) WHERE id IN (4, 5)",
    "UPDATE a SET t = NULL WHERE id = 5 RETURNING t",
    "UPDATE a SET t = '3' WHERE id = 4 RETURNING t",
    "UPDATE a SET tags = tags || 7 FROM p WHERE a.id = a_id RETURNING a.id",
    "UPDATE p SET id = id + 30 WHERE t IS NULL",
    "MERGE INTO a USING generate_series(20, 26) g ON id = g WHEN MATCHED THEN UPDATE SET body = 'm'"
    " WHEN NOT MATCHED THEN INSERT (id, m) VALUES (g, g)",
    *(
        text
        for table, key in (("a", "id = 20"), ("b", "n = 99"), ("p", "id = 20"))
        for text in (
            f"BEGIN; DECLARE c CURSOR FOR SELECT FROM {table} WHERE {key} FOR UPDATE; MOVE c",
            *(_MOVE.format(table, value) for value in ("NULL", "'5'", "NULL")),
            "COMMIT",
        )
    ),
    "DELETE FROM b USING a WHERE a.n = b.n AND a.id = 8 RETURNING b.*",
    "DELETE FROM a WHERE id IN (6, 8)",
    "DELETE FROM orgs WHERE t = '3'",
    "ALTER TABLE a ALTER t SET NOT NULL",
    "ALTER TABLE b ADD FOREIGN KEY (t, n) REFERENCES a (t, n) MATCH FULL",
    "CREATE UNIQUE INDEX ON p (t, id) NULLS NOT DISTINCT",
    'ALTER TABLE p RENAME t TO "T null"; ALTER TABLE p RENAME "T null" TO t',
    "ALTER TABLE a ALTER m TYPE numeric",
    "ALTER TABLE p DROP CONSTRAINT p_pkey; ALTER TABLE p ADD PRIMARY KEY (id)",
    "DELETE FROM p WHERE t IS NULL; ALTER TABLE p ALTER t SET NOT NULL",
    "ALTER TABLE p ALTER t DROP NOT NULL; INSERT INTO p VALUES (4)",
)
STATEMENTS = (*READS, *WRITES, *READS, "TABLE a", "TABLE b", "TABLE p")


def tables(kind: str, *, is_sharded: bool) -> str:
    plain = "WITH (distribute_by = 't')" * is_sharded
    return TABLES.format(kind=kind, plain=plain, option=SHARDED * is_sharded)
