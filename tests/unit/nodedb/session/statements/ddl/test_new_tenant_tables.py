"""``nodedb.distribute_by`` shards the tables of later migrations, and fails none of them."""

import pytest

from sql.catalog.descriptor import Table
from tests.unit.nodedb.session.session_world import Sessions, User

COLUMNS = "(id serial PRIMARY KEY, tenant_id int NOT NULL)"


@pytest.fixture
def user() -> User:
    user = Sessions().user()
    user.run(f"CREATE TABLE old {COLUMNS}")
    user.run("ALTER DATABASE nodedb SET nodedb.distribute_by = 'tenant_id'")
    return user


def sharded(user: User) -> dict[str, str]:
    tables = user.context.node.metadata.catalog.all(Table)
    return {t.name: t.columns[at].name for t in tables for at in t.distribute_by}


def test_a_table_is_sharded_once_its_migration_has_shown_its_tenant(user: User) -> None:
    user.run(f"CREATE TABLE rails {COLUMNS}")
    user.run(f"CREATE SCHEMA s CREATE TABLE inner_one {COLUMNS}")
    user.run(f"""
        CREATE TABLE tenants (id int PRIMARY KEY); INSERT INTO tenants VALUES (7);
        CREATE TABLE django (id serial PRIMARY KEY); INSERT INTO django DEFAULT VALUES;
        ALTER TABLE django ADD tenant_id int NOT NULL DEFAULT 7 REFERENCES tenants;
        CREATE TABLE invoices ("Payer" int NOT NULL);
        ALTER TABLE invoices ADD FOREIGN KEY ("Payer") REFERENCES tenants;
        CREATE TABLE parent {COLUMNS} PARTITION BY LIST (id)
    """)
    user.run("CREATE TABLE part PARTITION OF parent DEFAULT")
    named = dict.fromkeys(("rails", "inner_one", "django", "parent", "part"), "tenant_id")
    assert sharded(user) == named | {"tenants": "id", "invoices": "Payer"}
    assert user.run("SELECT d.* FROM django d JOIN tenants t ON t.id = tenant_id") == [(1, 7)]


@pytest.mark.parametrize(
    "migration",
    [
        "ALTER TABLE old ADD note text",
        "CREATE TABLE t (tenant_id int)",
        "CREATE TABLE t (tenant_id json NOT NULL)",
        f"CREATE TEMP TABLE t {COLUMNS}",
        f"CREATE TABLE t {COLUMNS} WITH (distribution = 'home')",
        f"SET nodedb.distribute_by = ''; CREATE TABLE t {COLUMNS}",
        f"CREATE TABLE t {COLUMNS}; ALTER TABLE t ALTER tenant_id DROP NOT NULL",
        f"CREATE TABLE t {COLUMNS}; ALTER TABLE t DROP tenant_id",
        f"CREATE TABLE t {COLUMNS}; ALTER TABLE t ALTER tenant_id TYPE json USING '1'",
        "CREATE TABLE t (id int PRIMARY KEY, up int REFERENCES t INITIALLY DEFERRED);"
        " INSERT INTO t VALUES (1, 1); CREATE TABLE u (tenant_id int REFERENCES t)",
        "CREATE TABLE t (id int PRIMARY KEY); DECLARE c CURSOR FOR TABLE t;"
        " CREATE TABLE u (tenant_id int REFERENCES t)",
    ],
)
def test_what_the_rule_does_not_fit_succeeds_unsharded(user: User, migration: str) -> None:
    user.run(migration)
    assert not sharded(user)


@pytest.mark.parametrize("scope", ["DATABASE nodedb", "ROLE nodedb IN DATABASE nodedb"])
@pytest.mark.parametrize("distribution", ["home", "replicated", "hash"])
def test_dumped_options_keep_the_rule_from_a_table(scope: str, distribution: str) -> None:
    user, query = Sessions().user(), "SELECT reloptions[1] FROM pg_class WHERE relname = 't'"
    user.run(f"CREATE TABLE t {COLUMNS} WITH (distribution = '{distribution}')")
    assert user.run(query) == [(None,)]
    user.run(f"ALTER {scope} SET nodedb.distribute_by = 'tenant_id'")
    [(option,)] = user.run(query)
    assert option == f"distribution={distribution}"
    user.run(f"SET nodedb.distribute_by = tenant_id; CREATE TABLE again {COLUMNS} WITH ({option})")
    assert not sharded(user)


def test_other_names_and_nulls_count_only_if_the_rule_says_so():
    user = Sessions().user()
    create = """CREATE TABLE a{0} (org int CHECK (org IS NOT NULL));
        CREATE TABLE b{0} ("orgId" int NOT NULL); CREATE TABLE c{0} ("orgId" int)"""
    user.run("ALTER DATABASE nodedb SET nodedb.distribute_by = 'org'")
    user.run(create.format(1))
    user.run("""ALTER DATABASE nodedb SET nodedb.distribute_also_by = '"orgId"'""")
    user.run(create.format(2))
    user.run("ALTER DATABASE nodedb SET nodedb.distribute_nullable = true")
    user.run(create.format(3))
    options = "SELECT relname, reloptions[1] FROM pg_class WHERE reloptions::text ~ 'distribute_by'"
    assert dict(user.run(options)) == {
        "a3": "distribute_by=org NULL",
        "b2": 'distribute_by="orgId"',
        "b3": 'distribute_by="orgId"',
        "c3": 'distribute_by="orgId" NULL',
    }
