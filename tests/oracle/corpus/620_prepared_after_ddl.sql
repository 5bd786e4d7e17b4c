-- Parameters keep the types that PREPARE found
CREATE TABLE kept (id int PRIMARY KEY, n bigint, at timestamp, s text);
SET TimeZone = 'Asia/Tokyo';
PREPARE put AS INSERT INTO kept VALUES ($1, $2, $3);
PREPARE by_text AS SELECT count(*) FROM kept WHERE s = $1;
EXECUTE put(1, 5, '2020-01-01 10:00');
ALTER TABLE kept ALTER n TYPE float8, ALTER at TYPE timestamptz, ALTER id TYPE numeric;
EXECUTE put(2, 5, '2020-01-01 10:00');
EXECUTE put(3.4, 5.4, '2020-01-01 10:00+00');
SELECT * FROM kept ORDER BY id;
ALTER TABLE kept ALTER s TYPE int USING 1;
EXECUTE by_text('1');
SELECT name, parameter_types FROM pg_prepared_statements WHERE from_sql ORDER BY name;
ALTER TABLE kept ALTER s TYPE varchar;
EXECUTE by_text('1');
CREATE SCHEMA beside;
CREATE TABLE beside.kept (id text, n text, at date);
SET search_path = beside;
EXECUTE put(4, 6, '2020-01-01 10:00');
TABLE kept;
RESET search_path;

-- Enum literals keep their values
CREATE TYPE mood AS ENUM ('sad', 'ok', 'glad');
CREATE TYPE moods AS RANGE (subtype = mood);
CREATE TYPE entry AS (m mood, note text);
CREATE TABLE diary (id int PRIMARY KEY, m mood DEFAULT 'sad', note text);
INSERT INTO diary VALUES (1, 'sad', 'sad'), (2, 'ok', 'ok'), (3, 'glad', 'sad');
PREPARE one AS SELECT id FROM diary WHERE m = 'sad' AND note = 'sad';
PREPARE listed AS SELECT m IN ('sad', 'glad') a, m = ANY ('{sad}') b, CASE m WHEN 'sad' THEN 1 END c FROM diary;
PREPARE forms AS SELECT 'sad'::mood a, mood 'sad' b, CAST('ok' AS mood) c, '[sad,ok]'::moods d, '(sad,sad)'::entry e, ARRAY['sad']::mood[] f, '{sad,NULL}'::mood[] g, (SELECT 'sad'::mood) h;
PREPARE noted AS INSERT INTO diary VALUES ($1, 'sad') RETURNING m;
ALTER TYPE mood RENAME VALUE 'sad' TO 'rather, "low"';
EXECUTE one;
EXECUTE listed;
EXECUTE forms;
EXECUTE noted(4);
ALTER TYPE mood RENAME VALUE 'glad' TO 'sad';
BEGIN;
EXECUTE noted(5);
EXECUTE one;
EXECUTE listed;
EXECUTE forms;
COMMIT;
CREATE TABLE copied AS EXECUTE one;
TABLE copied;

-- A change of the table has them read again
ALTER TABLE diary ADD more int;
EXECUTE one;
EXECUTE listed;
