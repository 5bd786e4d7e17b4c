-- A lending library with every kind of object. Names and the order of creation run against the
-- order of dependencies in places, so a dump restores only if pg_depend is right.
CREATE SCHEMA "Back Office";
CREATE SCHEMA util;
GRANT USAGE ON SCHEMA util, "Back Office" TO librarian;

-- Types
CREATE TYPE wear AS ENUM ('new', 'used', 'torn');
CREATE FUNCTION util.is_code(text) RETURNS boolean LANGUAGE sql IMMUTABLE STRICT PARALLEL SAFE
    AS $$ SELECT $1 ~ '^[A-Z][0-9]+$' $$;
CREATE FUNCTION util.first_code() RETURNS text LANGUAGE sql IMMUTABLE RETURN 'A0';
CREATE DOMAIN code AS varchar(8) COLLATE "C" NOT NULL DEFAULT util.first_code()
    CONSTRAINT well_formed CHECK (util.is_code(VALUE));
CREATE DOMAIN a_code AS code CHECK (VALUE LIKE 'A%');
CREATE DOMAIN cents AS integer DEFAULT 0 CHECK (VALUE >= 0);
ALTER DOMAIN cents ADD CONSTRAINT modest CHECK (VALUE < 100000) NOT VALID;
CREATE DOMAIN marks AS smallint[] CHECK (cardinality(VALUE) < 4 AND VALUE[1] > 0);
CREATE TYPE shelf AS (room text COLLATE "C", gone int, height numeric(4, 1));
ALTER TYPE shelf DROP ATTRIBUTE gone, ADD ATTRIBUTE state wear;
CREATE TYPE "Back Office"."Aisle" AS (shelves shelf[], rent cents);
CREATE TYPE nothing_at_all AS ();
CREATE DOMAIN low_shelf AS shelf CHECK ((VALUE).height < 2);
CREATE FUNCTION util.hours_between(a time, b time) RETURNS float8 LANGUAGE sql IMMUTABLE STRICT
    AS 'SELECT date_part(''epoch'', a - b) / 3600';
CREATE TYPE hours AS RANGE (subtype = time, subtype_diff = util.hours_between);
CREATE TYPE name_range AS RANGE (subtype = text, collation = "C", multirange_type_name = util.names);
CREATE TYPE wear_range AS RANGE (subtype = wear);

-- Operators, casts, aggregates
CREATE FUNCTION util.alike(text, text) RETURNS boolean LANGUAGE sql IMMUTABLE LEAKPROOF COST 2.5
    RETURN lower($1) = lower($2);
CREATE FUNCTION util.unlike(a text, b text) RETURNS boolean LANGUAGE sql IMMUTABLE
    RETURN NOT util.alike(a, b);
CREATE OPERATOR =~= (leftarg = text, rightarg = text, function = util.alike,
    commutator = =~=, negator = !~=, restrict = eqsel, join = eqjoinsel);
CREATE OPERATOR !~= (leftarg = text, rightarg = text, function = util.unlike, negator = =~=);
CREATE OPERATOR util.@# (rightarg = text, function = length);
CREATE FUNCTION height_of(s shelf) RETURNS numeric LANGUAGE sql IMMUTABLE RETURN (s).height;
CREATE CAST (shelf AS numeric) WITH FUNCTION height_of(shelf) AS ASSIGNMENT;
CREATE CAST (wear AS bytea) WITH INOUT;
CREATE FUNCTION util.joined(text[]) RETURNS text LANGUAGE sql IMMUTABLE
    AS $$ SELECT string_agg(x, '+' ORDER BY x) FROM unnest($1) x $$;
CREATE AGGREGATE listing(item text) (sfunc = array_append, stype = text[], initcond = '{}',
    finalfunc = util.joined, combinefunc = array_cat, parallel = safe);
CREATE AGGREGATE total(int) (sfunc = int4pl, stype = int, sspace = 8,
    msfunc = int4pl, minvfunc = int4mi, mstype = int);
CREATE AGGREGATE tally(*) (sfunc = int8inc, stype = bigint, initcond = '0');
CREATE AGGREGATE topmost(int) (sfunc = int4larger, stype = int, sortop = >);

-- Tables
CREATE FUNCTION util.folded(text) RETURNS text LANGUAGE plpgsql IMMUTABLE
    AS $body$ BEGIN RETURN lower($1); -- $$ and $_$ are in here
    END $body$;
CREATE TABLE book (
    id serial PRIMARY KEY,
    code code UNIQUE,
    title text NOT NULL DEFAULT util.first_code() CHECK (title !~= 'untitled'),
    sort_key text GENERATED ALWAYS AS (util.folded(title)) STORED,
    price cents,
    place low_shelf,
    marks marks,
    lent hours DEFAULT hours('09:00', '17:00')
);
CREATE INDEX ON book (util.folded(title)) WHERE OPERATOR(util.@#) title > 2;
CREATE INDEX book_room ON book (((place).room));
CREATE TABLE loan (book_id int REFERENCES book ON DELETE CASCADE, reader varchar(20), days int);
CREATE TABLE archive (was book, earlier book[], aisle "Back Office"."Aisle", readers util.names);
CREATE TABLE "Back Office".journal (n int GENERATED ALWAYS AS IDENTITY, entry text);
CREATE TABLE counter (name text PRIMARY KEY, n bigint);
CREATE TABLE spare_shelf OF shelf (room WITH OPTIONS PRIMARY KEY, height WITH OPTIONS DEFAULT 1.5);

-- Routines
CREATE FUNCTION note(VARIADIC words text[] DEFAULT '{}') RETURNS void LANGUAGE sql
    SECURITY DEFINER SET search_path = "Back Office", pg_temp SET work_mem = '8MB'
    AS $$ INSERT INTO journal (entry) VALUES (array_to_string(words, ' ')) $$;
CREATE FUNCTION cheap(up_to cents DEFAULT 500) RETURNS SETOF book LANGUAGE sql STABLE ROWS 7
BEGIN ATOMIC
    SELECT * FROM book WHERE price <= up_to ORDER BY id;
END;
CREATE FUNCTION by_reader() RETURNS TABLE (reader text, "Titles" text) LANGUAGE sql
BEGIN ATOMIC
    SELECT l.reader, listing(b.title) FROM loan l JOIN book b ON b.id = l.book_id GROUP BY 1;
END;
CREATE FUNCTION loans_per_book() RETURNS TABLE (title text, n bigint) LANGUAGE sql
BEGIN ATOMIC
    SELECT title, count(*) FROM book JOIN loan ON id = book_id GROUP BY id;
END;
CREATE FUNCTION ends(anyarray, OUT head anyelement, OUT tail anyelement) LANGUAGE plpgsql
    AS $$ BEGIN head := $1[1]; tail := $1[cardinality($1)]; END $$;
CREATE FUNCTION caption(book) RETURNS text LANGUAGE sql RETURN $1.code || ' ' || $1.title;
CREATE FUNCTION added(int, int) RETURNS int LANGUAGE internal IMMUTABLE STRICT AS 'int4pl';
CREATE PROCEDURE lend(which int, who text, INOUT span int DEFAULT 14) LANGUAGE sql
BEGIN ATOMIC
    DELETE FROM loan WHERE book_id = which;
    UPDATE book SET place.state = 'used', marks[1] = 2 WHERE id = which;
    INSERT INTO counter VALUES ('lent', 1) ON CONFLICT (name) DO UPDATE SET n = counter.n + 1;
    MERGE INTO counter c USING (SELECT who AS name) s ON c.name = s.name
        WHEN MATCHED THEN UPDATE SET n = n + 1 WHEN NOT MATCHED THEN INSERT VALUES (s.name, 1);
    INSERT INTO loan VALUES (which, who, span) RETURNING days;
END;
CREATE PROCEDURE tidy() LANGUAGE plpgsql AS $$ BEGIN PERFORM public.note('tidy'); COMMIT; END $$;

-- A check that calls a function of its own table's rows, and a view likewise: circles to break.
CREATE FUNCTION is_short(loan) RETURNS boolean LANGUAGE sql IMMUTABLE AS 'SELECT $1.days < 99';
ALTER TABLE loan ADD CONSTRAINT short CHECK (is_short(loan));
CREATE VIEW answer AS SELECT 1 AS n;
CREATE FUNCTION answers() RETURNS SETOF answer LANGUAGE sql AS 'SELECT 42';
CREATE OR REPLACE VIEW answer AS SELECT n FROM answers();

-- Views
CREATE VIEW bargain AS
    SELECT c.id, caption(c), (c.place).room, c.title =~= 'EMMA' AS is_emma FROM cheap(up_to => 900) c;
CREATE VIEW all_bargains AS SELECT tally(*), total(id), listing(caption) FROM bargain;
CREATE VIEW about AS SELECT 'loan'::regclass, 'wear'::regtype, 'tidy()'::regprocedure;
CREATE VIEW desk AS SELECT title, reader FROM book JOIN loan ON id = book_id;
CREATE MATERIALIZED VIEW heights AS SELECT id, place::shelf::numeric AS height FROM book;

-- Triggers and rules
CREATE FUNCTION noted() RETURNS trigger LANGUAGE plpgsql
    AS $$ BEGIN PERFORM public.note(TG_NAME, TG_OP, TG_ARGV[0]); RETURN NEW; END $$;
CREATE TRIGGER arrival AFTER INSERT ON book FOR EACH ROW EXECUTE FUNCTION noted('it''s here', 2);
CREATE TRIGGER "Repriced" BEFORE UPDATE OF price, title ON book FOR EACH ROW
    WHEN (old.price IS DISTINCT FROM new.price AND new.title !~= 'x') EXECUTE FUNCTION noted();
CREATE TRIGGER unchanged BEFORE UPDATE ON loan FOR EACH ROW
    EXECUTE FUNCTION suppress_redundant_updates_trigger();
CREATE TRIGGER extended AFTER UPDATE ON loan REFERENCING OLD TABLE AS was NEW TABLE AS "is"
    EXECUTE FUNCTION noted();
CREATE CONSTRAINT TRIGGER at_commit AFTER DELETE OR INSERT ON loan FROM book
    INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION noted();
CREATE TRIGGER asleep BEFORE TRUNCATE OR INSERT ON loan EXECUTE FUNCTION noted();
CREATE TRIGGER elsewhere AFTER INSERT ON loan EXECUTE FUNCTION noted();
ALTER TABLE loan DISABLE TRIGGER asleep, ENABLE REPLICA TRIGGER elsewhere,
    ENABLE ALWAYS TRIGGER extended;
CREATE TRIGGER asked INSTEAD OF INSERT ON desk FOR EACH ROW EXECUTE FUNCTION noted();
CREATE RULE returned AS ON DELETE TO desk DO INSTEAD DELETE FROM loan WHERE reader = old.reader;
CREATE RULE kept AS ON DELETE TO book WHERE old.price > 100 DO ALSO (
    INSERT INTO archive (was) VALUES (old);
    INSERT INTO counter SELECT old.title, days FROM loan WHERE book_id = old.id
);
CREATE RULE told AS ON UPDATE TO archive DO NOTIFY archive, 'changed';
CREATE RULE numbered AS ON UPDATE TO spare_shelf DO SELECT nextval('book_id_seq') AS n;
CREATE RULE frozen AS ON DELETE TO archive DO INSTEAD NOTHING;
ALTER TABLE archive DISABLE RULE told;

-- Rows
INSERT INTO book (code, title, price, place, marks) VALUES
    ('A1', 'Emma', 450, ROW('east "wing"', 1.2, 'new'), '{1,2}'),
    ('B2', 'Ulysses', 1200, NULL, NULL),
    ('C3', 'Kim', DEFAULT, ROW(NULL, 0.5, 'torn'), '{3}');
INSERT INTO loan VALUES (1, 'ann', 7), (2, 'bob', 21);
INSERT INTO archive SELECT b, ARRAY[b, NULL], ROW(ARRAY[place::shelf], 3)::"Back Office"."Aisle",
    '{[a,c),[x,)}' FROM book b WHERE id = 1;
INSERT INTO spare_shelf (room) VALUES ('attic');
REFRESH MATERIALIZED VIEW heights;

-- What others name by id is renamed afterwards.
ALTER FUNCTION util.folded RENAME TO "Folded";
ALTER FUNCTION util.first_code SET SCHEMA "Back Office";
ALTER TYPE shelf RENAME ATTRIBUTE room TO hall CASCADE;
ALTER TABLE counter RENAME TO tallies;
ALTER TABLE tallies RENAME n TO times;

CREATE FUNCTION noted_ddl() RETURNS event_trigger LANGUAGE plpgsql
    AS $$ BEGIN PERFORM public.note(TG_EVENT, TG_TAG); END $$;
CREATE EVENT TRIGGER on_index ON ddl_command_end WHEN TAG IN ('create index', 'ALTER INDEX')
    EXECUTE FUNCTION noted_ddl();
CREATE EVENT TRIGGER on_drop ON sql_drop EXECUTE FUNCTION noted_ddl();
ALTER EVENT TRIGGER on_drop DISABLE;

-- Owners, privileges, comments
ALTER FUNCTION ends OWNER TO librarian;
ALTER AGGREGATE total(int) OWNER TO librarian;
ALTER DOMAIN marks OWNER TO librarian;
ALTER TYPE nothing_at_all OWNER TO librarian;
ALTER OPERATOR util.@# (NONE, text) OWNER TO librarian;
REVOKE ALL ON FUNCTION note, listing(text) FROM PUBLIC;
GRANT EXECUTE ON PROCEDURE lend TO librarian WITH GRANT OPTION;
REVOKE USAGE ON TYPE shelf, hours FROM PUBLIC;
GRANT USAGE ON DOMAIN cents TO librarian;
ALTER DEFAULT PRIVILEGES IN SCHEMA util GRANT EXECUTE ON FUNCTIONS TO librarian;
COMMENT ON FUNCTION ends IS 'first and last';
COMMENT ON PROCEDURE lend IS 'hands a book out';
COMMENT ON AGGREGATE tally(*) IS 'counts';
COMMENT ON OPERATOR =~= (text, text) IS 'equal but for case';
COMMENT ON CAST (shelf AS numeric) IS 'its height';
COMMENT ON DOMAIN code IS 'a letter and digits';
COMMENT ON CONSTRAINT well_formed ON DOMAIN code IS 'see is_code';
COMMENT ON TYPE shelf IS 'where a book stands';
COMMENT ON COLUMN shelf.height IS 'metres';
COMMENT ON TYPE hours IS 'within a day';
COMMENT ON TRIGGER asked ON desk IS 'only takes note';
COMMENT ON RULE kept ON book IS 'dear books leave a trace';
COMMENT ON EVENT TRIGGER on_index IS 'for the journal';
