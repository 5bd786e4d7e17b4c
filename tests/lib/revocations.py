"""A role that loses access by changes to rows alone, and gains a table after it was masked."""

SCHEMA = """
CREATE ROLE ann LOGIN; GRANT USAGE ON SCHEMA public TO ann;
CREATE TABLE plain (id int PRIMARY KEY); INSERT INTO plain VALUES (1);
CREATE TABLE member (name text PRIMARY KEY); INSERT INTO member VALUES ('ann');
CREATE TABLE doc (id int PRIMARY KEY, body text); INSERT INTO doc VALUES (1, 'secret');
ALTER TABLE doc ENABLE ROW LEVEL SECURITY;
CREATE POLICY members ON doc USING (current_user IN (SELECT name FROM member));
CREATE TABLE vault (id int PRIMARY KEY, body text); INSERT INTO vault VALUES (1, 'secret');
CREATE VIEW shown AS SELECT * FROM vault WHERE current_user IN (SELECT name FROM member);
CREATE FUNCTION opened(who text) RETURNS SETOF text SECURITY DEFINER STABLE LANGUAGE plpgsql AS $$
    BEGIN RETURN QUERY SELECT body FROM vault, member WHERE id = 1 AND name = who; END $$;
CREATE TABLE card (id int PRIMARY KEY, number text); INSERT INTO card VALUES (1, 'secret');
SELECT lo_from_bytea(4711, 'secret'); GRANT SELECT ON LARGE OBJECT 4711 TO ann;
CREATE SCHEMA closed; CREATE TABLE closed.note AS SELECT 'secret' AS body;
CREATE VIEW noted AS SELECT * FROM closed.note WHERE current_user IN (SELECT name FROM member);
CREATE VIEW secrets AS SELECT rolpassword FROM pg_authid, member WHERE name = current_user;
CREATE FUNCTION signed(who text) RETURNS SETOF text SECURITY DEFINER STABLE LANGUAGE plpgsql AS $$
    BEGIN RETURN QUERY SELECT 'secret' FROM member WHERE name = who; END $$;
GRANT SELECT ON plain, member, doc, shown, closed.note, noted, secrets TO ann
"""
REVOKE = "DELETE FROM member; UPDATE card SET number = 'xxxx'; GRANT SELECT ON card TO ann"
LEAKS = (
    "SELECT body FROM doc WHERE id = 1",
    "SELECT body FROM shown",
    "SELECT opened('ann')",
    "SELECT number FROM card WHERE id = 1 AND number = 'secret'",
    "TABLE noted",
    "TABLE secrets",
    "SELECT signed('ann')",
)
"""Queries that give ann no row after ``REVOKE``, but would on older rows."""
