-- Each row draws from a sequence in its turn
CREATE SEQUENCE s;
CREATE TABLE three (g int PRIMARY KEY);
INSERT INTO three VALUES (1), (2), (3);
CREATE FUNCTION draw() RETURNS bigint LANGUAGE plpgsql AS $$BEGIN RETURN nextval('s'); END$$;
CREATE FUNCTION stable_draw() RETURNS bigint STABLE LANGUAGE plpgsql AS $$BEGIN RETURN draw(); END$$;
CREATE TABLE plain (a bigint DEFAULT nextval('s'), b bigint, g int UNIQUE);
CREATE TABLE fired (LIKE plain INCLUDING ALL);
CREATE TABLE audited (LIKE plain INCLUDING ALL);
CREATE TABLE parted (LIKE plain INCLUDING ALL) PARTITION BY LIST (g);
CREATE TABLE odd PARTITION OF parted FOR VALUES IN (1, 3);
CREATE TABLE even PARTITION OF parted DEFAULT;
CREATE VIEW shown AS TABLE plain;
ALTER VIEW shown ALTER a SET DEFAULT nextval('s');
CREATE FUNCTION second() RETURNS trigger LANGUAGE plpgsql AS $$BEGIN NEW.b := draw(); RETURN NEW; END$$;
CREATE FUNCTION audit() RETURNS trigger LANGUAGE plpgsql AS $$BEGIN INSERT INTO plain DEFAULT VALUES RETURNING a INTO NEW.b; RETURN NEW; END$$;
CREATE TRIGGER t BEFORE INSERT OR UPDATE ON fired FOR EACH ROW EXECUTE FUNCTION second();
CREATE TRIGGER t BEFORE INSERT OR UPDATE ON odd FOR EACH ROW EXECUTE FUNCTION second();
CREATE TRIGGER t BEFORE INSERT ON audited FOR EACH ROW EXECUTE FUNCTION audit();
CREATE TRIGGER t INSTEAD OF INSERT ON shown FOR EACH ROW EXECUTE FUNCTION second();
INSERT INTO fired (g) TABLE three RETURNING *;
UPDATE fired SET a = DEFAULT RETURNING *;
INSERT INTO fired (g) VALUES (4), (5), (6) RETURNING *;
COPY fired (g) FROM STDIN;
7
8
9
\.
MERGE INTO fired USING three ON false WHEN NOT MATCHED THEN INSERT (g) VALUES (three.g + 10);
TABLE fired;
INSERT INTO fired (g) TABLE three ON CONFLICT (g) DO UPDATE SET a = excluded.a RETURNING *;
INSERT INTO parted (g) TABLE three RETURNING *;
UPDATE parted SET a = DEFAULT RETURNING *;
INSERT INTO shown (g) TABLE three RETURNING *;
INSERT INTO plain (g) TABLE three RETURNING a, nextval('s');
INSERT INTO plain (g) TABLE three ON CONFLICT (g) DO UPDATE SET a = excluded.a, b = nextval('s') RETURNING *;
UPDATE plain SET a = nextval('s') RETURNING a, nextval('s');
UPDATE plain SET a = nextval('s') RETURNING a, currval('s');
INSERT INTO plain (b) SELECT nextval('s') FROM three RETURNING *;
INSERT INTO plain (b) TABLE three RETURNING a, draw();
INSERT INTO audited (g) TABLE three RETURNING *;
SELECT x, nextval('s') FROM (SELECT nextval('s') x FROM three) q;
SELECT x, currval('s') FROM (SELECT nextval('s') x FROM three) q;
SELECT x, stable_draw() FROM (SELECT nextval('s') x FROM three) q;
SELECT x, nextval('s') FROM (SELECT stable_draw() x FROM three OFFSET 0) q;
WITH q AS (SELECT nextval('s') x FROM three) SELECT x, nextval('s') FROM q;
SELECT nextval('s') FROM three WHERE nextval('s') > g;
SELECT array_agg(x), array_agg(nextval('s')) FROM (SELECT nextval('s') x FROM three) q;

-- Each row sees the setting that was made for it
SELECT x, current_setting('turn.g') FROM (SELECT set_config('turn.g', g::text, false) x FROM three) q;
SELECT set_config('turn.g', g::text, false) FROM three LIMIT 2;
SHOW turn.g;
CREATE TABLE marked (g int, seen text DEFAULT current_setting('turn.g'));
CREATE FUNCTION mark() RETURNS trigger LANGUAGE plpgsql AS $$BEGIN PERFORM set_config('turn.g', NEW.g::text, false); RETURN NEW; END$$;
CREATE TRIGGER t BEFORE INSERT ON marked FOR EACH ROW EXECUTE FUNCTION mark();
INSERT INTO marked TABLE three RETURNING *;

-- A volatile function below a stable one sees the rows written so far
CREATE TABLE tally (n bigint);
CREATE FUNCTION "Seen"() RETURNS bigint LANGUAGE plpgsql AS $$BEGIN RETURN (SELECT count(*) FROM tally); END$$;
CREATE FUNCTION through() RETURNS bigint STABLE LANGUAGE plpgsql AS $$BEGIN RETURN "Seen"(); END$$;
CREATE FUNCTION standard() RETURNS bigint STABLE RETURN "Seen"();
CREATE VIEW seen AS SELECT "Seen"() AS n;
CREATE FUNCTION by_view() RETURNS bigint STABLE LANGUAGE sql AS 'SELECT n FROM seen';
INSERT INTO tally SELECT through() FROM three RETURNING n;
INSERT INTO tally SELECT standard() FROM three RETURNING n;
INSERT INTO tally SELECT by_view() FROM three RETURNING n;
INSERT INTO tally VALUES (through()), (through()), (through()) RETURNING n;
ALTER TABLE tally ALTER n SET DEFAULT through(), ADD g int;
COPY tally (g) FROM STDIN;
1
2
3
\.
DELETE FROM tally WHERE g > 0 RETURNING n, through();

-- Rows that nobody asks for are not computed
CREATE FUNCTION fifty() RETURNS SETOF bigint LANGUAGE sql AS $$SELECT nextval('s') FROM generate_series(1, 50)$$;
CREATE FUNCTION nested() RETURNS TABLE (n bigint, g text) LANGUAGE sql SET turn.g = 'own' AS $$SELECT fifty(), current_setting('turn.g')$$;
CREATE FUNCTION first() RETURNS bigint LANGUAGE sql AS $$SELECT nextval('s') FROM generate_series(1, 50)$$;
CREATE FUNCTION adding() RETURNS SETOF bigint LANGUAGE sql AS $$INSERT INTO plain (b) TABLE three RETURNING a$$;
CREATE FUNCTION failing() RETURNS SETOF bigint LANGUAGE sql AS $$SELECT nextval('s') / (3 - g) FROM three$$;
CREATE FUNCTION copies() RETURNS SETOF bigint LANGUAGE sql AS $$SELECT nextval('s') FROM tally$$;
ALTER SEQUENCE s RESTART;
-- @exact
-- @simple
SELECT fifty() LIMIT 2;
SELECT nextval('s') - 1 AS drawn, setval('s', 1, false);
SELECT fifty(), fifty(), nextval('s') LIMIT 2;
SELECT nextval('s') - 1 AS drawn, setval('s', 1, false);
-- @simple
SELECT nested(), current_setting('turn.g') LIMIT 2;
SELECT nextval('s') - 1 AS drawn, setval('s', 1, false);
-- @simple
SELECT * FROM fifty() LIMIT 2;
SELECT nextval('s') - 1 AS drawn, setval('s', 1, false);
-- @simple
SELECT adding() LIMIT 1;
SELECT nextval('s') - 1 AS drawn, setval('s', 1, false);
-- @simple
SELECT failing() LIMIT 2;
SELECT nextval('s') - 1 AS drawn, setval('s', 1, false);
-- @simple
SELECT failing();
SELECT nextval('s') - 1 AS drawn, setval('s', 1, false);
INSERT INTO tally SELECT copies();
SELECT nextval('s') - 1 AS drawn, setval('s', 1, false);
-- @simple
SELECT first();
SELECT nextval('s') - 1 AS drawn, setval('s', 1, false);
-- @simple
SELECT EXISTS (SELECT fifty());
SELECT nextval('s') - 1 AS drawn, setval('s', 1, false);
SELECT EXISTS (SELECT FROM three WHERE nextval('s') >= g);
SELECT nextval('s') - 1 AS drawn, setval('s', 1, false);
DO $$DECLARE n bigint; BEGIN SELECT nextval('s') INTO n FROM three; END$$;
SELECT nextval('s') - 1 AS drawn, setval('s', 1, false);
BEGIN; DECLARE c CURSOR FOR SELECT fifty(); FETCH 2 FROM c; COMMIT;
SELECT nextval('s') - 1 AS drawn, setval('s', 1, false);
WITH q AS (SELECT nextval('s') FROM three) SELECT * FROM q LIMIT 1;
SELECT nextval('s') - 1 AS drawn, setval('s', 1, false);
-- @simple
SELECT count(pg_advisory_lock(621, g)) FROM three;
-- @simple
SELECT g FROM three WHERE pg_advisory_unlock(621, g) LIMIT 1;
-- @simple
SELECT g, pg_advisory_unlock(621, g) FROM three WHERE g > 1;
