"""What CREATE EXTENSION pg_cron makes: pg_cron's interface over schedules.

Everything runs with its caller's privileges, and the views of ``nodedb_internal`` show a role only
its own schedules. A job's id is its schedule's OID. ``cron.add_job`` loads what
``sql.system_catalogs.dumped_schedules`` has had pg_dump write.
"""

from typing import Final

SCRIPT: Final = """
CREATE VIEW cron.job AS
SELECT id AS jobid, cron AS schedule, command, 'localhost'::text AS nodename,
       pg_catalog.current_setting('port')::int AS nodeport, target AS database, owner AS username,
       enabled AS active, job_name AS jobname
FROM nodedb_internal.schedules;

CREATE VIEW cron.job_run_details AS
SELECT schedule_id AS jobid, run_id AS runid, pid AS job_pid, database, username, command, status,
       message AS return_message, started_at AS start_time, ended_at AS end_time
FROM nodedb_internal.schedule_history WHERE status <> 'skipped';

CREATE FUNCTION cron.alter_job(
    job_id bigint, schedule text DEFAULT NULL, command text DEFAULT NULL,
    database text DEFAULT NULL, username text DEFAULT NULL, active boolean DEFAULT NULL
) RETURNS void LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    known text := (SELECT s.name FROM nodedb_internal.schedules s WHERE s.id = job_id);
    changes text := concat_ws(', ',
        'cron = ' || quote_literal(schedule), 'command = ' || quote_literal(command),
        'database = ' || quote_literal(database), 'enabled = ' || active::text);
BEGIN
    IF known IS NULL THEN
        RAISE undefined_object
        USING MESSAGE = format('Job %s does not exist or you don''t own it', job_id);
    ELSIF changes <> '' THEN
        EXECUTE format('ALTER SCHEDULE %I SET (%s)', known, changes);
    ELSIF username IS NULL THEN
        RAISE invalid_parameter_value USING MESSAGE = 'no updates specified';
    END IF;
    IF username IS NOT NULL THEN
        EXECUTE format('ALTER SCHEDULE %I OWNER TO %I', known, username);
    END IF;
END $$;

CREATE FUNCTION cron.schedule(job_name text, schedule text, command text)
RETURNS bigint LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    RETURN cron.schedule_in_database(
        job_name, schedule, command, current_database()::text, NULL::text, NULL::boolean);
END $$;

CREATE FUNCTION cron.schedule(schedule text, command text)
RETURNS bigint LANGUAGE plpgsql STRICT SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    RETURN cron.schedule(''::text, schedule, command);
END $$;

CREATE FUNCTION cron.schedule_in_database(
    job_name text, schedule text, command text, database text,
    username text DEFAULT NULL, active boolean DEFAULT true
) RETURNS bigint LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    job bigint;
    free text := job_name::name;
BEGIN
    IF num_nulls(job_name, schedule, command, database) > 0 THEN
        RAISE null_value_not_allowed
        USING MESSAGE = 'job_name, schedule, command and database can not be NULL';
    END IF;
    SELECT s.id INTO job FROM nodedb_internal.schedules s
    WHERE s.job_name = $1 AND s.owner = coalesce(username, current_user::text);
    WHILE job IS NULL LOOP
        IF free = '' THEN
            free := 'job_' || left(gen_random_uuid()::text, 8);
        END IF;
        BEGIN
            EXECUTE format(
                'CREATE SCHEDULE %I CRON %L WITH (job_name = %L, missed = skip, timeout = 0) AS %L',
                free, schedule, job_name, command);
            SELECT s.id INTO STRICT job FROM nodedb_internal.schedules s WHERE s.name = free;
        EXCEPTION WHEN duplicate_object THEN
            -- Another role has the name, or another session has just made this very job.
            free := '';
            SELECT s.id INTO job FROM nodedb_internal.schedules s
            WHERE s.job_name = $1 AND s.owner = coalesce(username, current_user::text);
        END;
    END LOOP;
    PERFORM cron.alter_job(job, schedule, command, database, username, active);
    RETURN job;
END $$;

CREATE FUNCTION cron.unschedule(job_id bigint)
RETURNS boolean LANGUAGE plpgsql STRICT SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    known text := (SELECT s.name FROM nodedb_internal.schedules s WHERE s.id = job_id);
BEGIN
    IF known IS NULL THEN
        RAISE undefined_object
        USING MESSAGE = format('could not find valid entry for job %s', job_id);
    END IF;
    EXECUTE format('DROP SCHEDULE %I', known);
    RETURN true;
END $$;

CREATE FUNCTION cron.unschedule(job_name text)
RETURNS boolean LANGUAGE plpgsql STRICT SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    job bigint;
BEGIN
    SELECT s.id INTO job FROM nodedb_internal.schedules s
    WHERE s.job_name = $1 AND s.owner = current_user::text;
    IF job IS NULL THEN
        RAISE undefined_object
        USING MESSAGE = format('could not find valid entry for job %L', job_name);
    END IF;
    RETURN cron.unschedule(job);
END $$;

CREATE FUNCTION cron.change_job()
RETURNS trigger LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    IF TG_OP = 'DELETE' THEN
        PERFORM cron.unschedule(OLD.jobid);
        RETURN OLD;
    ELSIF (NEW.jobid, NEW.jobname) IS DISTINCT FROM (OLD.jobid, OLD.jobname) THEN
        RAISE feature_not_supported USING MESSAGE = 'id and name of a job cannot be changed';
    END IF;
    PERFORM cron.alter_job(
        OLD.jobid, NEW.schedule, NEW.command, NEW.database, NEW.username, NEW.active);
    RETURN NEW;
END $$;

CREATE FUNCTION cron.add_job()
RETURNS trigger LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    given jsonb := CASE WHEN NEW.nodename LIKE '{%' THEN NEW.nodename::jsonb ELSE '{}' END;
    is_own boolean := NEW.nodename = 'LOCALHOST' OR given->'is_own' = 'true';
    target text := coalesce(
        CASE WHEN is_own IS NOT TRUE THEN NEW.database END, current_database()::text);
    known text := given->>'name';
    mine text := coalesce(NEW.username, current_user::text);
    is_second boolean := EXISTS (SELECT FROM nodedb_internal.schedules s
        WHERE s.job_name = NEW.jobname AND s.owner = mine);
BEGIN
    IF known IS NULL THEN
        -- Under its name, a second job would replace the first.
        NEW.jobid := cron.schedule_in_database(
            CASE WHEN is_second THEN '' ELSE coalesce(NEW.jobname, '') END,
            NEW.schedule, NEW.command, target, NEW.username, NEW.active);
        known := (SELECT s.name FROM nodedb_internal.schedules s WHERE s.id = NEW.jobid);
    ELSE
        -- pg_restore --clean drops the extension, which leaves the schedules that are no jobs.
        IF EXISTS (SELECT FROM nodedb_internal.schedules s WHERE s.name = known
                AND (s.owner, s.cron, s.command) = (mine, NEW.schedule, NEW.command)) THEN
            EXECUTE format('DROP SCHEDULE %I', known);
        END IF;
        EXECUTE format(
            'CREATE SCHEDULE %I CRON %L WITH (time_zone = %L, missed = %L, overlap = %L,'
            ' timeout = %L, history = %L) AS %L', known, NEW.schedule, given->>'time_zone',
            given->>'missed', given->>'overlap', given->>'timeout', given->>'history', NEW.command);
        NEW.jobid := (SELECT s.id FROM nodedb_internal.schedules s WHERE s.name = known);
        PERFORM cron.alter_job(NEW.jobid, NULL, NULL, target, NEW.username, NEW.active);
    END IF;
    IF coalesce(given->'is_job' = 'true', is_second) THEN
        EXECUTE format('ALTER SCHEDULE %I SET (job_name = %L)', known, coalesce(NEW.jobname, ''));
    END IF;
    RETURN NEW;
END $$;

CREATE FUNCTION cron.delete_run()
RETURNS trigger LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    IF OLD.end_time IS NULL THEN
        RETURN NULL;
    END IF;
    EXECUTE format('ALTER SCHEDULE %I DELETE RUN %s',
        (SELECT s.name FROM nodedb_internal.schedules s WHERE s.id = OLD.jobid), OLD.runid);
    RETURN OLD;
END $$;

CREATE TRIGGER change_job INSTEAD OF UPDATE OR DELETE ON cron.job
FOR EACH ROW EXECUTE FUNCTION cron.change_job();

CREATE TRIGGER add_job INSTEAD OF INSERT ON cron.job
FOR EACH ROW EXECUTE FUNCTION cron.add_job();

CREATE TRIGGER delete_run INSTEAD OF DELETE ON cron.job_run_details
FOR EACH ROW EXECUTE FUNCTION cron.delete_run();

GRANT SELECT ON cron.job TO PUBLIC;
GRANT SELECT, DELETE ON cron.job_run_details TO PUBLIC;
"""
