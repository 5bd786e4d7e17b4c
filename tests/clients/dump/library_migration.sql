-- Drops or renames whatever pg_dump asks a function about, but keeps the tables that it locks.
DO $$
DECLARE
    change text;
BEGIN
    FOR change IN
        WITH own AS (SELECT oid, oid::regclass AS name, relkind FROM pg_class WHERE oid > 16383)
        SELECT format('DROP POLICY %I ON %s', polname, name)
            FROM pg_policy JOIN own ON own.oid = polrelid
        UNION ALL SELECT format('DROP TRIGGER %I ON %s', tgname, name)
            FROM pg_trigger JOIN own ON own.oid = tgrelid
        UNION ALL SELECT format('DROP RULE %I ON %s', rulename, name)
            FROM pg_rewrite JOIN own ON own.oid = ev_class
        UNION ALL SELECT format('DROP STATISTICS %s.%I', stxnamespace::regnamespace, stxname)
            FROM pg_statistic_ext
        UNION ALL SELECT format('DROP VIEW %s CASCADE', name) FROM own WHERE relkind = 'v'
        UNION ALL SELECT format('ALTER TABLE %s DROP CONSTRAINT %I', name, conname)
            FROM pg_constraint JOIN own ON own.oid = conrelid WHERE contype <> 'p'
        UNION ALL SELECT format('ALTER DOMAIN %s DROP CONSTRAINT %I', contypid::regtype, conname)
            FROM pg_constraint WHERE contypid > 16383
        UNION ALL SELECT format('DROP INDEX %s', name) FROM own WHERE relkind IN ('i', 'I')
        UNION ALL SELECT format('ALTER TABLE %s DETACH PARTITION %s', name, inhrelid::regclass)
            FROM pg_inherits JOIN own ON own.oid = inhparent WHERE relkind = 'p'
        UNION ALL SELECT format('DROP OPERATOR %s CASCADE', oid::regoperator)
            FROM pg_operator WHERE oid > 16383
        UNION ALL SELECT format('DROP ROUTINE %s CASCADE', oid::regprocedure)
            FROM pg_proc WHERE oid > 16383
        UNION ALL SELECT format('ALTER TYPE %s RENAME TO %I', oid::regtype, typname || '_old')
            FROM pg_type WHERE oid > 16383 AND typtype IN ('d', 'e')
    LOOP
        BEGIN
            EXECUTE change;
        EXCEPTION WHEN OTHERS THEN
            NULL; -- It has gone with another object, or belongs to one.
        END;
    END LOOP;
END
$$;
