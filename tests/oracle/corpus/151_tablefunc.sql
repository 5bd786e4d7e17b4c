-- tablefunc.
-- @exact
CREATE EXTENSION tablefunc;
SELECT count(*), round(avg(x)), round(stddev(x)) FROM normal_rand(20000, 50, 3) x;
SELECT * FROM normal_rand(2, 7, 0);
SELECT * FROM normal_rand(0, 7, 1);
SELECT * FROM normal_rand(-2, 7, 1);
CREATE TABLE sales (id int PRIMARY KEY, shop text, town text, month int, amount numeric);
INSERT INTO sales VALUES (1, 'north', 'Oslo', 1, 10.55), (2, 'north', 'Bodø', 3, 30), (3, 'south', NULL, 2, NULL), (4, 'south', 'Rome', 3, 5), (5, 'south', 'Rome', 3, 6), (6, NULL, 'Sea', 1, 1), (7, NULL, 'Sea', NULL, 2), (8, 'north', 'Oslo', 9, 8);

-- By position
SELECT * FROM crosstab('SELECT shop, month, amount FROM sales ORDER BY id') AS t(shop text, a numeric, b numeric(5, 1));
SELECT * FROM crosstab('SELECT shop, month, amount FROM sales ORDER BY id', 99) AS t(shop text, a numeric);
SELECT * FROM crosstab2('SELECT shop, month, town FROM sales ORDER BY id');
SELECT crosstab4('SELECT shop, month, town FROM sales ORDER BY id');
SELECT * FROM crosstab('SELECT 1; SELECT 2, 0, ARRAY[3]') AS t(k int, a int[], b int[]);
SELECT * FROM crosstab('SELECT 1 WHERE false') AS t(k text, a int);
SELECT * FROM crosstab('') AS t(k text, a int);
SELECT * FROM crosstab(NULL) AS t(k text, a int);
SELECT * FROM crosstab('SELECT 1, 2') AS t(k int, a int);
SELECT * FROM crosstab('SELECT 1, 2, 3') AS t(k text, a int);
SELECT * FROM crosstab('SELECT 1, 2, 3') AS t(k int, a int, b bigint);
SELECT * FROM crosstab('SELECT 1, 2, 3') AS t(k int);
SELECT * FROM crosstab('SELECT 1, 2, 3');
SELECT crosstab('SELECT 1, 2, 3');
SELECT * FROM crosstab('SELECT nothing') AS t(k int, a int);
SELECT * FROM crosstab('SELEC') AS t(k int, a int);
SELECT * FROM crosstab('SELECT 1, 2, 3 / 0') AS t(k int, a int);
SELECT * FROM crosstab('DELETE FROM sales RETURNING 1, 2, 3') AS t(k int, a int);
SELECT * FROM crosstab('DROP TABLE sales') AS t(k int, a int);
SELECT n, t.* FROM generate_series(1, 2) n, crosstab(format('SELECT %s, 0, g FROM generate_series(1, %1$s) g', n)) AS t(k int, a int, b int);
SELECT count(*), sum(c) FROM crosstab('SELECT g / 3, 0, g FROM generate_series(0, 8999) g') AS t(k int, a int, b int, c int);

-- By category
SELECT * FROM crosstab('SELECT shop, town, month, amount FROM sales ORDER BY id', 'SELECT generate_series(1, 3)') AS t(shop text, town varchar, jan float8, feb text, mar int);
SELECT * FROM crosstab('SELECT shop, month, amount FROM sales ORDER BY id', 'VALUES (''3'')') AS t(shop text, mar numeric);
SELECT * FROM crosstab('SELECT shop, month, amount FROM sales ORDER BY id', 'VALUES (1)') AS t(shop text, jan int);
SELECT * FROM crosstab('SELECT 1, 2, 3', 'VALUES (2), (2)') AS t(k int, a int, b int);
SELECT * FROM crosstab('SELECT 1, 2, 3', 'VALUES (NULL)') AS t(k int, a int);
SELECT * FROM crosstab('SELECT 1, 2, 3', 'VALUES (1, 2)') AS t(k int, a int);
SELECT * FROM crosstab('SELECT 1, 2, 3', 'SELECT 1 WHERE false') AS t(k int, a int);
SELECT * FROM crosstab('SELECT 1, 2', 'VALUES (2)') AS t(k int, a int);
SELECT * FROM crosstab('SELECT 1, 2, 3', 'VALUES (2)') AS t(k int, a int, b int);
SELECT * FROM crosstab('SELECT 1, 2, 3', 'VALUES (2)') AS t(k int);
SELECT crosstab('SELECT 1, 2, 3', 'VALUES (2)');
CREATE DOMAIN small AS int NOT NULL CHECK (VALUE < 5);
SELECT * FROM crosstab('SELECT 1, 2, 3', 'VALUES (2)') AS t(k int, a small);
SELECT * FROM crosstab('SELECT 1, 2, 7', 'VALUES (2)') AS t(k int, a small);
SELECT * FROM crosstab('SELECT 1, 2, 3', 'VALUES (4)') AS t(k int, a small);
CREATE FUNCTION quarter(text, text, OUT shop text, OUT jan numeric, OUT mar numeric) RETURNS SETOF record AS '$libdir/tablefunc', 'crosstab_hash' LANGUAGE c STABLE STRICT;
SELECT * FROM quarter('SELECT shop, month, amount FROM sales ORDER BY id', 'VALUES (1), (3)');
CREATE VIEW by_month AS SELECT * FROM crosstab('SELECT shop, month, amount FROM sales WHERE id < 3 ORDER BY id', 'VALUES (1), (3)') AS t(shop text, jan numeric, mar numeric);
BEGIN;
UPDATE sales SET amount = 0 WHERE id = 2;
TABLE by_month;
ROLLBACK;
CREATE ROLE pivoting;
GRANT SELECT ON by_month TO pivoting;
SET ROLE pivoting;
TABLE by_month;
RESET ROLE;

-- Trees
CREATE TABLE "Parts" (name text PRIMARY KEY, whole text, rank int);
INSERT INTO "Parts" VALUES ('car', NULL, 0), ('it''s', 'car', 2), ('motor', 'car', 1), ('valve', 'motor', 9), ('a\b', 'motor', 3), ('self', 'self', 0), ('bolt', 'it''s', 1), ('x', 'y', 0), ('y', 'x', 0);
SELECT * FROM connectby('"Parts"', 'name', 'whole', 'rank', 'car', 0, '/') AS t(k text, p text, level int, branch text, n int);
SELECT * FROM connectby('public."Parts"', 'name', 'whole', 'rank DESC', 'car', 1) AS t(k text, p text, level int, n int);
SELECT * FROM connectby('"Parts"', 'name', 'whole', 'it''s', -1, ' > ') AS t(k text, p text, level int, branch text);
SELECT * FROM connectby('"Parts"', 'name', 'whole', 'self', 0) AS t(k text, p text, level int);
SELECT * FROM connectby('"Parts"', 'name', 'whole', 'rank', 'nobody', 0, '/') AS t(k text, p text, level int, branch text, n int);
SELECT * FROM connectby('"Parts"', 'name', 'whole', 'x', 1) AS t(k text, p text, level int);
SELECT * FROM connectby('"Parts"', 'name', 'whole', 'x', 0) AS t(k text, p text, level int);
SELECT connectby('"Parts"', 'name', 'whole', 'car', 0);
SELECT * FROM connectby('Parts', 'name', 'whole', 'car', 0) AS t(k text, p text, level int);
SELECT * FROM connectby('"Parts"', 'name', 'whole', 'car', 0) AS t(k text, p text, level int, branch text);
SELECT * FROM connectby('"Parts"', 'name', 'whole', 'car', 0, '/') AS t(k text, p text, level int);
SELECT * FROM connectby('"Parts"', 'name', 'whole', 'car', 0) AS t(k text, p int, level int);
SELECT * FROM connectby('"Parts"', 'name', 'whole', 'car', 0) AS t(k varchar(9), p varchar(9), level int);
SELECT * FROM connectby('"Parts"', 'name', 'whole', 'car', 0) AS t(k text, p text, level bigint);
SELECT * FROM connectby('"Parts"', 'name', 'whole', 'car', 0, '/') AS t(k text, p text, level int, branch varchar);
SELECT * FROM connectby('"Parts"', 'name', 'whole', 'rank', 'car', 0) AS t(k text, p text, level int, n text);
SELECT * FROM connectby('"Parts"', 'name', 'whole', 'rank', 'car', 0, '/') AS t(k text, p text, level int, branch text, n text);
SELECT max(level), max(length(branch)) FROM connectby('(SELECT g, g - 1 p FROM generate_series(1, 60) g) chain', 'g', 'p', '0', 0, '~') AS t(k int, p int, level int, branch text);
DROP EXTENSION tablefunc;
DROP EXTENSION tablefunc CASCADE;
DROP ROLE pivoting;
