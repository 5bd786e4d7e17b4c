"""The tables and programs of the workload ``tenants``, with keys as Rails makes them."""

TENANTS = range(1, 5)
SETTLED, WANDERING, SHARED = range(1, 9), range(9, 12), range(12, 14)
"""The lists: tasks that keep their tenant, tasks that change it, and rows of ``kinds``."""
SHARDED = {"tenants": "id", "tasks": "tenant_id", "labels": "tenant_id", "comments": "tenant_id"}
_TENANT = "tenant_id bigint NOT NULL REFERENCES tenants"


def first_tenant(key: int) -> int:
    return 1 + key % len(TENANTS)


TABLES = (
    "CREATE TABLE tenants (id bigserial PRIMARY KEY)",
    "CREATE TABLE kinds (id bigserial PRIMARY KEY, v text NOT NULL DEFAULT '')",
    f"""CREATE TABLE tasks (id bigserial PRIMARY KEY, {_TENANT}, tag bigint NOT NULL,
        v text NOT NULL DEFAULT '', UNIQUE (tenant_id, tag))""",
    f"""CREATE TABLE labels (id bigserial PRIMARY KEY, {_TENANT}, name int NOT NULL,
        parent_id bigint REFERENCES labels ON DELETE SET NULL,
        kind_id bigint REFERENCES kinds ON DELETE CASCADE, UNIQUE (tenant_id, name))""",
    f"""CREATE TABLE comments (id bigserial PRIMARY KEY, {_TENANT},
        task_id bigint NOT NULL REFERENCES tasks, body text NOT NULL)""",
    "CREATE INDEX ON tasks (tag)",
    "CREATE INDEX ON labels (parent_id)",
    f"INSERT INTO tenants SELECT generate_series(1, {TENANTS[-1]})",
    f"INSERT INTO kinds SELECT generate_series({SHARED[0]}, {SHARED[-1]})",
    "INSERT INTO tasks VALUES "
    + ", ".join(f"({key}, {first_tenant(key)}, {key})" for key in (*SETTLED, *WANDERING)),
)
NULLABLE = ("tasks", "labels", "comments")
WITH_NULLS = (
    *(f"ALTER TABLE {table} ALTER tenant_id DROP NOT NULL" for table in NULLABLE),
    "ALTER TABLE labels DROP CONSTRAINT labels_tenant_id_name_key",
    "ALTER TABLE labels ADD UNIQUE NULLS NOT DISTINCT (tenant_id, name)",
)
PROGRAMS = (
    """CREATE FUNCTION append(tenant bigint, task bigint, value text) RETURNS void
    LANGUAGE plpgsql AS $$ BEGIN
        UPDATE tasks SET v = v || value WHERE tenant_id = tenant AND id = task;
        IF NOT FOUND THEN UPDATE tasks SET v = v || value WHERE id = task; END IF;
    END $$""",
    """CREATE PROCEDURE append_two(tenant bigint, a bigint, x text, b bigint, y text, commits bool)
    LANGUAGE plpgsql AS $$ BEGIN
        PERFORM append(tenant, a, x);
        IF commits THEN COMMIT; END IF;
        PERFORM append(tenant, b, y);
    END $$""",
    """CREATE FUNCTION append_comment() RETURNS trigger LANGUAGE plpgsql
    AS 'BEGIN PERFORM append(NEW.tenant_id, NEW.task_id, NEW.body); RETURN NEW; END'""",
    "CREATE TRIGGER append AFTER INSERT ON comments FOR EACH ROW EXECUTE FUNCTION append_comment()",
    *(
        f"""CREATE FUNCTION {kind}_tasks(bigint) RETURNS TABLE (id bigint, tenant_id bigint, v text)
        {kind} LANGUAGE plpgsql AS 'BEGIN
            RETURN QUERY SELECT t.id, t.tenant_id, t.v FROM tasks t WHERE t.tenant_id = $1;
        END'"""
        for kind in ("stable", "volatile")
    ),
    "CREATE ROLE one_tenant IN ROLE pg_read_all_data",
    "ALTER TABLE tasks ENABLE ROW LEVEL SECURITY",
    """CREATE FUNCTION current_tenant() RETURNS bigint STABLE LANGUAGE plpgsql
    AS $$ BEGIN RETURN current_setting('app.tenant')::bigint; END $$""",
    "CREATE POLICY own ON tasks USING (tenant_id = current_tenant())",
)
VIOLATIONS = """
    WITH l AS MATERIALIZED (SELECT id, tenant_id, name, parent_id, kind_id FROM labels)
    SELECT 'two labels with id', id FROM l GROUP BY id HAVING count(*) > 1
    UNION ALL SELECT 'two labels named', name FROM l GROUP BY tenant_id, name HAVING count(*) > 1
    UNION ALL SELECT 'no parent of label', id FROM l WHERE parent_id NOT IN (SELECT id FROM l)
    UNION ALL SELECT 'no kind of label', id FROM l WHERE kind_id NOT IN (SELECT id + 0 FROM kinds)
    UNION ALL SELECT 'no append for comment', c.id FROM comments c
        WHERE NOT EXISTS (SELECT FROM tasks t WHERE t.id = task_id AND strpos(v || ' ', body || ' ') > 0)
"""
"""Has no rows at any snapshot."""
