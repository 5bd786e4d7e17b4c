-- Volatile conditions in joins, and effects behind operators, casts, domains and policies
CREATE SEQUENCE s;
CREATE TABLE a (id int, k int);
CREATE TABLE b (id int, k int);
INSERT INTO a SELECT g, g % 2 FROM generate_series(1, 4) g;
INSERT INTO b SELECT g, g % 2 FROM generate_series(1, 6) g;
CREATE FUNCTION odd(int) RETURNS boolean LANGUAGE plpgsql AS $$BEGIN RETURN nextval('s') % 2 = 1; END$$;
CREATE VIEW pairs AS SELECT a.id, b.id AS other FROM a JOIN b USING (k) WHERE b.id > 0;
-- @simple
SELECT count(*) FROM a JOIN b USING (k) WHERE odd(a.id);
SELECT nextval('s') - 1 AS drawn, setval('s', 1, false);
-- @simple
SELECT count(*) FROM a JOIN b ON a.k = b.k AND odd(b.id);
SELECT nextval('s') - 1 AS drawn, setval('s', 1, false);
-- @simple
SELECT count(*) FROM a, b WHERE nextval('s') = a.id;
SELECT nextval('s') - 1 AS drawn, setval('s', 1, false);
-- @simple
SELECT count(*) FROM a LEFT JOIN b USING (k) WHERE odd(a.id);
SELECT nextval('s') - 1 AS drawn, setval('s', 1, false);
-- @simple
SELECT count(*) FROM a LEFT JOIN b ON a.k = b.k AND odd(b.id);
SELECT nextval('s') - 1 AS drawn, setval('s', 1, false);
-- @simple
SELECT count(*) FROM a LEFT JOIN b ON a.k = b.k AND odd(a.id);
SELECT nextval('s') - 1 AS drawn, setval('s', 1, false);
-- @simple
SELECT count(*) FROM a LEFT JOIN b USING (k) WHERE odd(b.id);
SELECT nextval('s') - 1 AS drawn, setval('s', 1, false);
-- @simple
SELECT count(*) FROM a FULL JOIN b USING (k) WHERE odd(a.id);
SELECT nextval('s') - 1 AS drawn, setval('s', 1, false);
-- @simple
SELECT count(*) FROM a JOIN b USING (k) WHERE odd(a.id + b.id);
SELECT nextval('s') - 1 AS drawn, setval('s', 1, false);
-- @simple
SELECT count(*) FROM a JOIN b USING (k) WHERE odd(0);
SELECT nextval('s') - 1 AS drawn, setval('s', 1, false);
-- @simple
SELECT count(*) FROM a JOIN b USING (k) JOIN b c USING (k) WHERE odd(0);
SELECT nextval('s') - 1 AS drawn, setval('s', 1, false);
-- @simple
SELECT count(*) FROM pairs WHERE odd(id);
SELECT nextval('s') - 1 AS drawn, setval('s', 1, false);
-- @simple
SELECT count(*) FROM a WHERE odd(id) AND id IN (SELECT k FROM b);
SELECT nextval('s') - 1 AS drawn, setval('s', 1, false);
-- @simple
SELECT count(*) FROM (SELECT k FROM a GROUP BY k) g JOIN b USING (k) WHERE odd(g.k);
SELECT nextval('s') - 1 AS drawn, setval('s', 1, false);
-- @simple
SELECT count(*) FROM (SELECT DISTINCT k FROM a) g JOIN b USING (k) WHERE odd(g.k);
SELECT nextval('s') - 1 AS drawn, setval('s', 1, false);
CREATE TABLE t (n bigint);
CREATE FUNCTION counted(int) RETURNS bigint LANGUAGE plpgsql AS $$BEGIN RETURN (SELECT count(*) FROM t); END$$;
CREATE OPERATOR ### (RIGHTARG = int, FUNCTION = counted);
CREATE FUNCTION by_operator(x int) RETURNS bigint STABLE LANGUAGE plpgsql AS $$BEGIN RETURN ### x; END$$;
INSERT INTO t SELECT by_operator(id) FROM a RETURNING n;
CREATE TYPE mark AS ENUM ('x');
CREATE FUNCTION draws(mark, mark) RETURNS boolean LANGUAGE sql AS $$SELECT nextval('s') > 0$$;
CREATE OPERATOR ~~ (LEFTARG = mark, RIGHTARG = mark, FUNCTION = draws);
CREATE DOMAIN drawing AS int CHECK (odd(VALUE) IS NOT NULL);
CREATE TABLE guarded AS SELECT 1 AS id;
ALTER TABLE guarded ENABLE ROW LEVEL SECURITY;
CREATE POLICY p ON guarded USING (nextval('s') > 0);
GRANT ALL ON s TO PUBLIC;
CREATE TABLE fired (n bigint DEFAULT nextval('s'), id int, m mark DEFAULT 'x');
GRANT ALL ON fired TO PUBLIC;
CREATE OR REPLACE FUNCTION fire() RETURNS trigger LANGUAGE plpgsql AS $$BEGIN PERFORM NEW.m LIKE NEW.m; RETURN NEW; END$$;
CREATE TRIGGER fire BEFORE INSERT ON fired FOR EACH ROW EXECUTE FUNCTION fire();
INSERT INTO fired (id) SELECT id FROM a RETURNING n, id;
CREATE OR REPLACE FUNCTION fire() RETURNS trigger LANGUAGE plpgsql AS $$BEGIN PERFORM NEW.id::drawing; RETURN NEW; END$$;
INSERT INTO fired (id) SELECT id FROM a RETURNING n, id;
CREATE OR REPLACE FUNCTION fire() RETURNS trigger LANGUAGE plpgsql AS $$BEGIN PERFORM FROM guarded; RETURN NEW; END$$;
SET ROLE pg_read_all_data;
INSERT INTO fired (id) SELECT id FROM a RETURNING n, id;
RESET ROLE;
CREATE FUNCTION number(mark) RETURNS int LANGUAGE sql AS $$SELECT nextval('s')::int$$;
CREATE CAST (mark AS int) WITH FUNCTION number AS ASSIGNMENT;
CREATE OR REPLACE FUNCTION fire() RETURNS trigger LANGUAGE plpgsql AS $$BEGIN NEW.id := NEW.m; RETURN NEW; END$$;
INSERT INTO fired (id) SELECT id FROM a RETURNING n, id;
DROP CAST (mark AS int);
-- A set-returning function and the rows that have been written so far
CREATE FUNCTION in_sql(int) RETURNS SETOF bigint LANGUAGE sql AS $$SELECT count(*) FROM t$$;
CREATE FUNCTION in_plpgsql(int) RETURNS SETOF bigint LANGUAGE plpgsql AS $$BEGIN RETURN QUERY SELECT count(*) FROM t; END$$;
CREATE FUNCTION each_time() RETURNS SETOF bigint LANGUAGE sql AS $$SELECT counted(id) FROM a$$;
CREATE FUNCTION adds() RETURNS SETOF bigint LANGUAGE sql AS $$INSERT INTO t VALUES (100); SELECT n + 0 * nextval('s') FROM t$$;
CREATE FUNCTION copies(int) RETURNS SETOF bigint LANGUAGE sql AS $$SELECT n + 1 + 0 * nextval('s') FROM t$$;
CREATE FUNCTION inside() RETURNS SETOF bigint LANGUAGE sql AS $$SELECT (SELECT count(*) + 0 * id FROM t) FROM a$$;
CREATE FUNCTION inside_drawing() RETURNS SETOF bigint LANGUAGE sql AS $$SELECT (SELECT count(*) + 0 * id FROM t) + 0 * nextval('s') FROM a$$;
TRUNCATE t; INSERT INTO t VALUES (0);
INSERT INTO t SELECT in_sql(id) FROM a RETURNING n;
TRUNCATE t; INSERT INTO t VALUES (0);
INSERT INTO t SELECT in_plpgsql(id) FROM a RETURNING n;
TRUNCATE t; INSERT INTO t VALUES (0);
INSERT INTO t SELECT f FROM a, in_sql(id) f RETURNING n;
TRUNCATE t; INSERT INTO t VALUES (0);
INSERT INTO t SELECT f FROM a, in_plpgsql(id) f RETURNING n;
TRUNCATE t; INSERT INTO t VALUES (0);
INSERT INTO t SELECT each_time() RETURNING n;
TRUNCATE t; INSERT INTO t VALUES (0);
INSERT INTO t SELECT * FROM each_time() RETURNING n;
TRUNCATE t; INSERT INTO t VALUES (0);
INSERT INTO t SELECT adds() RETURNING n;
TRUNCATE t; INSERT INTO t VALUES (0);
INSERT INTO t SELECT adds() FROM a WHERE id < 3 RETURNING n;
TRUNCATE t; INSERT INTO t VALUES (0);
INSERT INTO t SELECT copies(id) FROM a RETURNING n;
TRUNCATE t; INSERT INTO t VALUES (0);
INSERT INTO t SELECT inside() RETURNING n;
TRUNCATE t; INSERT INTO t VALUES (0);
INSERT INTO t SELECT inside_drawing() RETURNING n;
CREATE OR REPLACE FUNCTION inside() RETURNS SETOF bigint LANGUAGE sql AS $$SELECT c FROM a, LATERAL (SELECT count(*) + 0 * id AS c FROM t) l$$;
TRUNCATE t;
INSERT INTO t SELECT inside() RETURNING n;
CREATE OR REPLACE FUNCTION inside() RETURNS SETOF bigint LANGUAGE sql AS $$SELECT (SELECT count(*) FROM t WHERE n % 2 = k) FROM b$$;
TRUNCATE t;
INSERT INTO t SELECT inside() RETURNING n;
CREATE OR REPLACE FUNCTION inside() RETURNS SETOF bigint LANGUAGE sql AS $$SELECT count(*) FROM t UNION ALL SELECT count(*) FROM t$$;
TRUNCATE t;
INSERT INTO t SELECT inside() RETURNING n;
CREATE OR REPLACE FUNCTION inside() RETURNS SETOF bigint LANGUAGE sql AS $$SELECT id::bigint FROM b WHERE NOT EXISTS (SELECT FROM t WHERE n = id - 1 OFFSET 0)$$;
TRUNCATE t;
INSERT INTO t SELECT inside() RETURNING n;
CREATE OR REPLACE FUNCTION inside() RETURNS SETOF bigint LANGUAGE sql AS $$SELECT (SELECT count(*) FROM t) FROM a$$;
TRUNCATE t;
INSERT INTO t SELECT inside() RETURNING n;
BEGIN; DECLARE c CURSOR FOR SELECT inside_drawing(); FETCH c; INSERT INTO t VALUES (0); FETCH c; COMMIT;
