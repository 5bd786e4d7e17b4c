-- What the statements of known.sql read.

CREATE TABLE a (id int PRIMARY KEY, s text UNIQUE, g int, at timestamp, tags int[]);
CREATE INDEX ON a (upper(s));
CREATE INDEX ON a ((at::date));
CREATE INDEX ON a USING gin (tags);
INSERT INTO a
SELECT n, 's' || n, n % 2, timestamp '2020-01-01' + n * interval '2 hours',
    ARRAY[n % 4, 10 + n % 500]
FROM generate_series(1, 5000) n;

-- The index that is of no use comes first.
CREATE TABLE b (id int PRIMARY KEY, a_id int, g int);
CREATE INDEX ON b (g);
CREATE INDEX ON b (a_id);
INSERT INTO b SELECT n, (n + 1) / 2, (n + 1) / 2 % 2 FROM generate_series(1, 10000) n;

CREATE FUNCTION f() RETURNS int LANGUAGE plpgsql STABLE AS 'BEGIN RETURN 9; END';

CREATE VIEW all_a AS SELECT * FROM a;
CREATE VIEW all_b AS SELECT * FROM b;
CREATE VIEW b_below_f AS SELECT * FROM b WHERE g < f();
CREATE VIEW b_if_f AS SELECT * FROM b WHERE (SELECT f()) = 9;

CREATE ROLE below_f;
CREATE ROLE if_f;
CREATE ROLE either;
GRANT SELECT ON a, b TO below_f, if_f, either;
ALTER TABLE b ENABLE ROW LEVEL SECURITY;
CREATE POLICY below_f ON b TO below_f USING (g < f());
CREATE POLICY if_f ON b TO if_f USING ((SELECT f()) = 9);
CREATE POLICY by_id ON b TO either USING (id = 1);
CREATE POLICY by_owner ON b TO either USING (a_id = (SELECT 7));
