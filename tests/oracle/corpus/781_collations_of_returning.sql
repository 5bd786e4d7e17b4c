-- RETURNING and the records of programs keep their columns' collations.
CREATE COLLATION ci (provider = icu, locale = 'und-u-ks-level2', deterministic = false);
CREATE TABLE doc (id int PRIMARY KEY, nick text COLLATE ci, plain text);
INSERT INTO doc VALUES (1, 'Ann', 'Ann') RETURNING nick = 'ANN', plain = 'ANN', (SELECT d = 'ANN' FROM (VALUES (nick)) v (d));
WITH u AS (INSERT INTO doc VALUES (1, 'x', 'x') ON CONFLICT (id) DO UPDATE SET plain = excluded.plain RETURNING nick, plain COLLATE ci AS p, doc) SELECT nick = 'ANN', p = 'X', (doc).nick = 'ANN' FROM u;
WITH s AS (SELECT 'Bo' COLLATE ci AS w), u AS (UPDATE doc SET id = id FROM s RETURNING w, (SELECT w FROM s) AS again) SELECT w = 'BO', again = 'BO' FROM u;
CREATE VIEW shown AS SELECT id, nick, plain COLLATE ci AS loose FROM doc;
WITH u AS (UPDATE shown SET id = id RETURNING *) SELECT nick = 'ANN', loose = 'X' FROM u;
CREATE FUNCTION touched() RETURNS text LANGUAGE sql AS $$ UPDATE doc SET id = id RETURNING nick $$;
SELECT touched() = 'ANN';
CREATE FUNCTION tried() RETURNS SETOF bool LANGUAGE plpgsql AS $$ DECLARE r record; c refcursor := 'c'; BEGIN EXECUTE 'UPDATE doc SET id = id RETURNING nick' INTO r; RETURN NEXT r.nick = 'ANN'; OPEN c FOR UPDATE doc SET id = id RETURNING nick; FETCH c INTO r; RETURN NEXT r.nick = 'ANN'; CLOSE c; OPEN c FOR SELECT plain AS nick FROM doc; FETCH c INTO r; RETURN NEXT (SELECT r.nick = 'X'); CLOSE c; END $$;
SELECT tried();
WITH u AS (DELETE FROM doc RETURNING nick) SELECT count(*) FROM (SELECT nick FROM u UNION SELECT 'ANN') s;
