-- Every statement orders ctids by the rows' writes, whether it returns them, pages or chooses.
CREATE TABLE chosen (id text PRIMARY KEY, k int);
CREATE TABLE drawn (id serial PRIMARY KEY, k int);
CREATE TABLE seen (step serial, id text, place tid);
INSERT INTO chosen VALUES ('e', 1);
INSERT INTO chosen VALUES ('c', 2);
INSERT INTO chosen VALUES ('i', 1);
INSERT INTO chosen VALUES ('a', 2);
INSERT INTO chosen VALUES ('g', 1);
INSERT INTO drawn (k) VALUES (1), (2), (1), (2), (1);
UPDATE chosen SET k = k WHERE id = 'c';
UPDATE drawn SET k = k WHERE id = 1;
INSERT INTO seen (id, place) SELECT id, ctid FROM chosen WHERE ctid > '(0,0)' ORDER BY ctid LIMIT 3 RETURNING id;
INSERT INTO seen (id, place) SELECT id, ctid FROM drawn ORDER BY ctid LIMIT 1 RETURNING id;
INSERT INTO seen (id, place) SELECT id, ctid FROM drawn ORDER BY ctid DESC LIMIT 1 RETURNING id;
-- A bound is a place in that order, wherever it comes from.
SELECT id FROM chosen WHERE ctid > (SELECT place FROM seen WHERE id = 'i') ORDER BY ctid;
SELECT id FROM chosen WHERE ctid BETWEEN (SELECT place FROM seen WHERE id = 'e') AND (SELECT place FROM seen WHERE id = 'a') ORDER BY id;
SELECT id FROM chosen WHERE (k, ctid) > (1, (SELECT place FROM seen WHERE id = 'i')) ORDER BY k, ctid;
SELECT id FROM chosen WHERE ctid > coalesce((SELECT max(ctid) FROM chosen WHERE k = 1), '(0,0)') ORDER BY id;
SELECT id FROM chosen WHERE ctid > coalesce((SELECT max(ctid) FROM chosen WHERE k = 9), '(0,0)') ORDER BY id;
SELECT id FROM (SELECT id, ctid AS c FROM chosen UNION ALL SELECT NULL, '(0,0)') s ORDER BY c;
-- So are the ends of pages and the first of some duplicates.
SELECT id FROM chosen WHERE ctid <= (SELECT max(ctid) FROM (SELECT ctid FROM chosen ORDER BY ctid LIMIT 2) s) ORDER BY id;
SELECT id FROM drawn WHERE ctid <= (SELECT ctid FROM drawn ORDER BY ctid OFFSET 1 LIMIT 1) ORDER BY id;
SELECT id FROM chosen a WHERE ctid > (SELECT ctid FROM chosen b WHERE a.k = b.k ORDER BY ctid LIMIT 1) ORDER BY id;
-- The rows that a statement writes have their places too.
WITH w AS (UPDATE chosen SET k = k WHERE id = 'e' RETURNING ctid AS c) SELECT count(*) FROM w, chosen WHERE ctid < c;
SELECT id FROM chosen WHERE ctid > (SELECT place FROM seen WHERE id = 'e') ORDER BY ctid;
WITH w AS (DELETE FROM chosen WHERE k = 1 RETURNING id, ctid AS c) SELECT id FROM w ORDER BY c;
SELECT id FROM chosen WHERE ctid > (SELECT place FROM seen WHERE id = 'i') ORDER BY ctid;
-- A sequence that counts down gives no order.
CREATE TABLE falling (id int GENERATED ALWAYS AS IDENTITY (INCREMENT -1) PRIMARY KEY);
INSERT INTO falling DEFAULT VALUES;
INSERT INTO falling DEFAULT VALUES;
SELECT id FROM falling ORDER BY ctid;
