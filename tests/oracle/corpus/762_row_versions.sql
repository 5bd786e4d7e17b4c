-- What applications do with ctid, xmin and tableoid.
CREATE TABLE shelf (id int PRIMARY KEY);
CREATE TABLE book (id int PRIMARY KEY, shelf int);
CREATE TABLE leaflet (shelf int);
INSERT INTO shelf VALUES (1), (2);
INSERT INTO book VALUES (1, 1);
INSERT INTO leaflet VALUES (1), (NULL);
SELECT shelf.id, book.tableoid::regclass::text, book.ctid IS NULL, book.xmin IS NULL FROM shelf LEFT JOIN book ON book.shelf = shelf.id ORDER BY 1;
SELECT shelf.tableoid::regclass::text, leaflet.tableoid::regclass::text FROM shelf FULL JOIN leaflet ON leaflet.shelf = shelf.id ORDER BY 1, 2;
SELECT count(book.tableoid), count(*) FROM book RIGHT JOIN shelf ON book.shelf = shelf.id;
SELECT id, c.tableoid IS NULL FROM shelf LEFT JOIN pg_class c ON false ORDER BY 1;
-- Duplicates: the row that was written last stays, whatever its key is.
CREATE TABLE contact (id int PRIMARY KEY, mail text);
INSERT INTO contact VALUES (30, 'a'), (31, 'b');
INSERT INTO contact VALUES (10, 'a'), (32, 'c');
INSERT INTO contact VALUES (20, 'a'), (11, 'b');
SELECT id FROM contact WHERE ctid IN (SELECT max(ctid) FROM contact GROUP BY mail) ORDER BY 1;
SELECT id FROM contact WHERE ctid IN (SELECT min(ctid) FROM contact GROUP BY mail) ORDER BY 1;
SELECT id FROM (SELECT id, row_number() OVER (PARTITION BY mail ORDER BY ctid) AS n FROM contact) s WHERE n = 1 ORDER BY 1;
SELECT DISTINCT ON (mail) id FROM contact ORDER BY mail, ctid DESC;
SELECT id FROM contact a WHERE ctid <> (SELECT min(ctid) FROM contact b WHERE a.mail = b.mail) ORDER BY 1;
UPDATE contact SET mail = mail WHERE id = 31;
DELETE FROM contact a USING contact b WHERE a.mail = b.mail AND a.ctid < b.ctid;
SELECT * FROM contact ORDER BY 1;
CREATE TABLE loaded (mail text, place int);
INSERT INTO loaded SELECT 'm' || i % 3, i FROM generate_series(1, 10) i;
DELETE FROM loaded WHERE ctid NOT IN (SELECT min(ctid) FROM loaded GROUP BY mail);
SELECT * FROM loaded ORDER BY 2;
-- A ctid names one version, also in a later statement of its transaction.
DO $$ DECLARE t tid; BEGIN SELECT ctid INTO t FROM contact WHERE id = 20; UPDATE contact SET mail = 'x' WHERE ctid = t; UPDATE contact SET mail = 'y' WHERE ctid = t; END $$;
SELECT mail FROM contact WHERE id = 20;
-- Children with equal keys.
CREATE TABLE event (code text);
CREATE TABLE event_a (PRIMARY KEY (code)) INHERITS (event);
CREATE TABLE event_b (PRIMARY KEY (code)) INHERITS (event);
INSERT INTO event_a VALUES ('k');
INSERT INTO event_b VALUES ('k');
DELETE FROM event WHERE (tableoid, ctid) IN (SELECT tableoid, ctid FROM event_a);
SELECT tableoid::regclass::text, code FROM event;
-- The rows of one's own transaction.
BEGIN;
INSERT INTO shelf VALUES (3);
SELECT id FROM shelf WHERE xmin = pg_current_xact_id()::xid;
SELECT id FROM shelf WHERE age(xmin) = 0;
COMMIT;
CREATE TABLE writer (id xid);
BEGIN;
INSERT INTO writer VALUES (pg_current_xact_id()::xid);
INSERT INTO shelf VALUES (4);
COMMIT;
SELECT shelf.id FROM shelf JOIN writer ON shelf.xmin = writer.id;
-- Another row's ctid does not make an old one good again.
CREATE TABLE tally (id int PRIMARY KEY, n int);
INSERT INTO tally VALUES (1, 0), (2, 0);
DO $$ DECLARE r record; BEGIN FOR r IN SELECT t.ctid FROM tally t, generate_series(1, 2) WHERE id = 2 LOOP UPDATE tally SET n = n + 10 WHERE ctid = r.ctid; PERFORM ctid FROM tally WHERE id = 1; END LOOP; END $$;
DO $$ DECLARE t tid; BEGIN SELECT ctid INTO t FROM tally WHERE id = 1; FOR i IN 1..3 LOOP UPDATE tally SET n = n + 1 WHERE ctid = t RETURNING ctid INTO t; END LOOP; END $$;
SELECT * FROM tally ORDER BY 1;
-- Nor does a row that a limit drops, and an older cursor does not spoil a new one.
DO $$ DECLARE t tid; BEGIN SELECT ctid INTO t FROM tally WHERE id = 1; UPDATE tally SET n = 50 WHERE id = 1; PERFORM ctid, n FROM tally ORDER BY n LIMIT 1; UPDATE tally SET n = 100 WHERE ctid = t; END $$;
SELECT * FROM tally ORDER BY 1;
DO $$ DECLARE t tid; old tid; c CURSOR FOR SELECT ctid FROM tally WHERE id = 2; BEGIN UPDATE tally SET n = n + 1; OPEN c; UPDATE tally SET n = n + 1; SELECT ctid INTO t FROM tally WHERE id = 2; FETCH c INTO old; UPDATE tally SET n = 200 WHERE ctid = t; END $$;
SELECT * FROM tally ORDER BY 1;
