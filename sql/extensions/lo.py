"""lo: a domain for the OIDs of large objects, and a trigger that removes those of gone rows.

Source: PostgreSQL docs, "lo".
"""

from typing import Final

from sql.catalog.packaging.modules import Module

MODULE: Final = Module("lo")
MODULE.script += (
    "CREATE DOMAIN lo AS pg_catalog.oid",
    "CREATE FUNCTION lo_oid(lo) RETURNS pg_catalog.oid"
    " LANGUAGE sql IMMUTABLE STRICT PARALLEL SAFE AS 'SELECT $1::pg_catalog.oid'",
    """CREATE FUNCTION lo_manage() RETURNS pg_catalog.trigger
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    was oid;
    stays oid;
BEGIN
    IF TG_LEVEL <> 'ROW' THEN
        RAISE internal_error USING MESSAGE = TG_NAME || ': must be fired for row';
    ELSIF TG_NARGS = 0 THEN
        RAISE internal_error
        USING MESSAGE = TG_NAME || ': no column name provided in the trigger definition';
    END IF;
    BEGIN
        EXECUTE format('SELECT ($1).%1$I::text::oid, ($2).%1$I::text::oid', TG_ARGV[0])
        INTO was, stays USING OLD, NEW;
    EXCEPTION WHEN undefined_column THEN
        RAISE internal_error
        USING MESSAGE = format('%s: column "%s" does not exist', TG_NAME, TG_ARGV[0]);
    END;
    IF was IS DISTINCT FROM stays THEN
        PERFORM lo_unlink(was);
    END IF;
    IF TG_OP = 'DELETE' THEN
        RETURN OLD;
    END IF;
    RETURN NEW;
END $$""",
)
