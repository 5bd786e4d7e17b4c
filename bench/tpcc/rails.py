"""A task tracker with the schema that Rails makes: every key and foreign key is a serial ``id``.

A statement finds its tenant in one of the ``STYLES``: it names ``tenant_id``, a row policy does, a
policy calls a PL/pgSQL function for it, or the statement has only an ``id``.
"""

from collections.abc import Iterator

from bench.application.work import Operation

STYLES = ("named", "policy", "function", "id")
TENANTS = 6
ROLE = "tracker"
"""The policies apply to this role, and not to the tables' owner."""
ROLES = {"policy": ROLE, "function": "caller"}
"""By style."""
_CURRENT = "current_setting('app.tenant')::bigint"
_TENANT = "tenant_id bigint NOT NULL"
_TABLES = {
    "countries": ("distribution = '{shared}'", "name varchar NOT NULL"),
    "tenants": ("distribute_by = 'id'", "name varchar NOT NULL"),
    "users": (
        "distribute_by = 'tenant_id'",
        f"{_TENANT} REFERENCES tenants, email varchar NOT NULL,"
        " country_id bigint REFERENCES countries",
    ),
    "projects": ("distribute_by = 'tenant_id'", f"{_TENANT} REFERENCES tenants, name varchar"),
    "tasks": (
        "distribute_by = 'tenant_id'",
        f"{_TENANT}, project_id bigint NOT NULL REFERENCES projects,"
        " user_id bigint REFERENCES users, title varchar, done boolean NOT NULL DEFAULT false",
    ),
}
STATEMENTS = {
    "read by id": "SELECT * FROM tasks t WHERE t.id = $1{scope} LIMIT 1",
    "read by email": "SELECT * FROM users t WHERE t.email = $1{scope} LIMIT 1",
    "read a project's tasks": "SELECT * FROM tasks t WHERE t.project_id = $1{scope} ORDER BY t.id",
    "read with a parent": "SELECT t.title, p.name FROM tasks t"
    " JOIN projects p ON p.id = t.project_id WHERE t.id = $1{scope}",
    "read with a shared table": "SELECT t.email, c.name FROM users t"
    " JOIN countries c ON c.id = t.country_id WHERE t.id = $1{scope}",
    "update": "UPDATE tasks t SET done = NOT done, updated_at = now() WHERE t.id = $1{scope}"
    " RETURNING id",
    "insert": "INSERT INTO tasks (tenant_id, project_id, user_id, title, created_at, updated_at)"
    " VALUES ($1, $2, $3, 'new', now(), now()) RETURNING id",
}
BY_ID_ALONE = ("read by id", "update")


def tables(*, is_sharded: bool, shared: str = "replicated") -> Iterator[str]:
    """Yield the DDL. ``shared`` is the distribution of ``countries`` beside sharded tables."""
    times = "created_at timestamp(6) NOT NULL, updated_at timestamp(6) NOT NULL"
    for name, (option, columns) in _TABLES.items():
        sharding = f" WITH ({option.format(shared=shared)})" * is_sharded
        yield f"CREATE TABLE {name} (id bigserial PRIMARY KEY, {columns}, {times}){sharding}"
    yield "CREATE UNIQUE INDEX ON users (tenant_id, email)"
    yield "CREATE INDEX ON projects (tenant_id)"
    yield "CREATE INDEX ON tasks (tenant_id, project_id)"
    yield "CREATE INDEX ON tasks (user_id)"


def rows(size: int = 5) -> Iterator[str]:
    """Give each tenant so many users and projects, and four tasks for each project."""
    tenant, count = f"1 + (g - 1) % {TENANTS}", size * TENANTS
    parent = f"1 + (g - 1) % {count}"
    selects = {
        "countries": (5, "'country ' || g"),
        "tenants": (TENANTS, "'tenant ' || g"),
        "users": (count, f"{tenant}, 'user' || (g - 1) / {TENANTS} || '@example.com', 1 + g % 5"),
        "projects": (count, f"{tenant}, 'project ' || g"),
        "tasks": (4 * count, f"{tenant}, {parent}, {parent}, 'task ' || g, false"),
    }
    for name, (last, values) in selects.items():
        yield f"INSERT INTO {name} SELECT g, {values}, now(), now() FROM generate_series(1, {last}) g"
        yield f"SELECT setval('{name}_id_seq', {last})"
    yield "ANALYZE"


def policies() -> Iterator[str]:
    """Show the ``ROLES`` only the rows of the tenant in ``app.tenant``."""
    body = f"$$ BEGIN RETURN {_CURRENT}; END $$"
    yield f"CREATE FUNCTION current_tenant() RETURNS bigint STABLE LANGUAGE plpgsql AS {body}"
    for role, tenant in zip(ROLES.values(), (_CURRENT, "current_tenant()"), strict=True):
        yield f"CREATE ROLE {role} LOGIN"
        yield f"GRANT ALL ON ALL TABLES IN SCHEMA public TO {role}"
        yield f"GRANT ALL ON ALL SEQUENCES IN SCHEMA public TO {role}"
        for name in ("users", "projects", "tasks"):
            yield f"ALTER TABLE {name} ENABLE ROW LEVEL SECURITY"
            yield f"CREATE POLICY {role} ON {name} TO {role} USING (tenant_id = {tenant})"


def operation(name: str, style: str, tenant: int, number: int = 0) -> Operation:
    """Run a statement about a tenant's row with that number, which is below ``size``."""
    key = number * TENANTS + tenant
    text, values = STATEMENTS[name], [f"user{number}@example.com" if "email" in name else key]
    if name == "insert":
        values = [tenant, key, key]
    elif style == "named":
        values.append(tenant)
    if not (yield text.format(scope=" AND t.tenant_id = $2" * (style == "named")), *values):
        raise LookupError(f"{name} has found no row of tenant {tenant}")
