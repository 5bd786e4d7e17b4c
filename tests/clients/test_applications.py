"""Applications whose schemas bring functions, triggers or DO blocks, run as their manuals say.

Each is skipped unless its command is on the PATH. Debian has ``sqitch`` with ``libdbd-pg-perl``,
``pgloader``, ``osm2pgsql``, and ``ruby-activerecord`` with ``ruby-pg``. ``mlflow`` and
``apache-superset`` each want a virtual environment of their own, with ``psycopg2-binary``; Superset
6.1 also with ``rich``, ``cachetools`` and ``flask-caching<2.4``.
"""

import os
import shutil
import sqlite3
import subprocess
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path

import psycopg
import pytest

from tests.lib.cluster_process import query
from tests.lib.node_process import NodeProcess
from tests.lib.servers import Serve

USERS_FUNCTIONS = "SELECT proname FROM pg_proc WHERE pronamespace = 'public'::regnamespace"
USERS_TABLES = "SELECT tablename FROM pg_tables WHERE schemaname = 'public'"


@pytest.fixture
def node(serve: Serve, tmp_path: Path) -> Iterator[NodeProcess]:
    with serve(tmp_path) as started:
        yield started


def needs(command: str) -> pytest.MarkDecorator:
    return pytest.mark.skipif(shutil.which(command) is None, reason=f"no {command}")


def url(node: NodeProcess, scheme: str = "postgresql") -> str:
    return f"{scheme}://nodedb@127.0.0.1:{node.port}/nodedb"


def write(folder: Path, files: dict[str, str]) -> None:
    for name, text in files.items():
        (folder / name).parent.mkdir(exist_ok=True)
        (folder / name).write_text(text, encoding="utf-8")


def run(folder: Path, *command: str, **variables: str) -> str:
    environment = {"PATH": os.environ["PATH"], "HOME": str(folder), "LANG": "C.UTF-8", **variables}
    done = subprocess.run(
        command, cwd=folder, env=environment, capture_output=True, text=True, check=False
    )
    output = done.stdout + done.stderr
    assert done.returncode == 0, output[-4000:]
    return output


SQITCH_PROJECT = {
    "sqitch.conf": "[core]\nengine = pg\n[user]\nname = test\nemail = test@example.invalid\n",
    "sqitch.plan": """%project=shop

items 2026-01-01T00:00:00Z test <test@example.invalid>
@v1 2026-01-01T00:00:01Z test <test@example.invalid>
capitals [items] 2026-01-01T00:00:02Z test <test@example.invalid>
""",
    "deploy/items.sql": "CREATE TABLE items (name text);",
    "verify/items.sql": "SELECT name FROM items;",
    "revert/items.sql": "DROP TABLE items;",
    "deploy/capitals.sql": """BEGIN;
CREATE FUNCTION capitals() RETURNS trigger LANGUAGE plpgsql
    AS $$ BEGIN NEW.name := upper(NEW.name); RETURN NEW; END $$;
CREATE TRIGGER capitals BEFORE INSERT ON items FOR EACH ROW EXECUTE FUNCTION capitals();
COMMIT;""",
    "verify/capitals.sql": "DO $$ BEGIN ASSERT has_function_privilege('capitals()', 'execute'); END $$;",
    "revert/capitals.sql": "DROP FUNCTION capitals() CASCADE;",
}


@needs("sqitch")
def test_sqitch_deploys_and_reverts(node: NodeProcess, tmp_path: Path) -> None:
    write(tmp_path, SQITCH_PROJECT)
    target = url(node, "db:pg")
    insert = "INSERT INTO items VALUES ('nail') RETURNING name"
    run(tmp_path, "sqitch", "deploy", "--verify", target)
    assert query(node, insert) == [("NAIL",)]
    assert "up-to-date" in run(tmp_path, "sqitch", "status", target)
    run(tmp_path, "sqitch", "revert", "-y", "--to", "@v1", target)
    assert query(node, insert) == [("nail",)]
    run(tmp_path, "sqitch", "revert", "-y", target)
    assert query(node, USERS_TABLES) == query(node, USERS_FUNCTIONS) == []
    assert run(tmp_path, "sqitch", "log", target).count("Revert") == 2


SQLITE_SCHEMA = """
CREATE TABLE shelf (id INTEGER PRIMARY KEY AUTOINCREMENT, name TEXT NOT NULL);
CREATE UNIQUE INDEX shelf_name ON shelf (name);
CREATE TABLE box (id INTEGER PRIMARY KEY AUTOINCREMENT, shelf_id INTEGER REFERENCES shelf (id), kg REAL);
INSERT INTO shelf VALUES (1, 'top'), (7, 'bottom');
INSERT INTO box VALUES (1, 1, 2.5), (40, 7, NULL);
"""


@needs("pgloader")
def test_pgloader_brings_rows_keys_and_sequences(node: NodeProcess, tmp_path: Path) -> None:
    with closing(sqlite3.connect(tmp_path / "old.db")) as source:
        source.executescript(SQLITE_SCHEMA)
    output = run(tmp_path, "pgloader", "--root-dir", str(tmp_path), "old.db", url(node))
    assert "ERROR" not in output, output
    assert query(node, "SELECT * FROM box ORDER BY id") == [(1, 1, 2.5), (40, 7, None)]
    assert query(node, "INSERT INTO box (shelf_id) VALUES (1) RETURNING id") == [(41,)]
    for values in ("(1, 'middle')", "(2, 'top')"):
        with pytest.raises(psycopg.errors.UniqueViolation):
            query(node, f"INSERT INTO shelf VALUES {values}")
    with pytest.raises(psycopg.errors.ForeignKeyViolation):
        query(node, "INSERT INTO box (shelf_id) VALUES (3)")


RAILS_PROJECT = {
    # Each row refers to the other: no order of inserts would do with the keys checked.
    "fixtures/rooms.yml": "hall:\n  name: hall\n  door: front\n",
    "fixtures/doors.yml": "front:\n  name: front\n  room: hall\n",
    "load.rb": """
require "active_record"
require "active_record/fixtures"
ActiveRecord::Base.establish_connection(ARGV[0])
ActiveRecord::Schema.define do
  enable_extension "plpgsql"
  create_table(:rooms) { |t| t.string :name; t.references :door; t.timestamps }
  create_table(:doors) { |t| t.string :name; t.references :room, foreign_key: true }
  add_foreign_key :rooms, :doors
end
class Room < ActiveRecord::Base; belongs_to :door; end
class Door < ActiveRecord::Base; belongs_to :room; end
2.times do
  ActiveRecord::FixtureSet.reset_cache
  ActiveRecord::FixtureSet.create_fixtures("fixtures", %w[rooms doors])
end
puts "found #{Room.first.door.room.name} #{Room.create!.id - Room.first.id}"
""",
}


@needs("gem")
def test_rails_loads_fixtures(node: NodeProcess, tmp_path: Path) -> None:
    if not {"activerecord", "pg"} <= set(run(tmp_path, "gem", "list", "--local").split()):
        pytest.skip("no ActiveRecord with its driver")
    write(tmp_path, RAILS_PROJECT)
    assert "found hall 1\n" in run(tmp_path, "ruby", "load.rb", url(node))
    with pytest.raises(psycopg.errors.ForeignKeyViolation):
        query(node, "DELETE FROM doors")


@pytest.mark.timeout(900)
@pytest.mark.soak
@needs("mlflow")
def test_mlflow_migrates(node: NodeProcess, tmp_path: Path) -> None:
    uri = url(node, "postgresql+psycopg2")
    variables = {"MLFLOW_TRACKING_URI": uri, "MLFLOW_DISABLE_TELEMETRY": "true"}
    run(tmp_path, "mlflow", "experiments", "create", "-n", "first", **variables)
    run(tmp_path, "mlflow", "db", "upgrade", uri, **variables)
    assert ("first",) in query(node, "SELECT name FROM experiments")
    assert query(node, "SELECT tgname FROM pg_trigger WHERE NOT tgisinternal")


@pytest.mark.timeout(1800)
@pytest.mark.soak
@needs("superset")
def test_superset_migrates(node: NodeProcess, tmp_path: Path) -> None:
    settings = f"SECRET_KEY = 'for this test'\nSQLALCHEMY_DATABASE_URI = {url(node)!r}\n"
    write(tmp_path, {"settings.py": settings})
    variables = {"SUPERSET_CONFIG_PATH": str(tmp_path / "settings.py")}
    run(tmp_path, "superset", "db", "upgrade", **variables)
    ((version,),) = query(node, "SELECT version_num FROM alembic_version")
    assert f"{version} (head)" in run(tmp_path, "superset", "db", "heads", **variables)


VILLAGE = """n1 v1 Tamenity=pub,name=Anchor x9.5 y47.1
n2 v1 x9.51 y47.1
n3 v1 x9.51 y47.11
w1 v1 Thighway=primary Nn1,n2
w2 v1 Tbuilding=yes Nn1,n2,n3,n1
"""


@needs("osm2pgsql")
def test_osm2pgsql(node: NodeProcess, tmp_path: Path) -> None:
    write(tmp_path, {"village.opl": VILLAGE, "change.opl": "n2 v2 x9.52 y47.1\n"})
    command = "osm2pgsql", "--slim", "--latlong", f"--database={url(node)}"
    with node.connect() as connection:
        connection.execute("CREATE EXTENSION postgis")
        run(tmp_path, *command, "village.opl")
        run(tmp_path, *command, "--append", "change.opl")
        shapes = " UNION ALL ".join(
            f"SELECT ST_AsText(way, 2) FROM planet_osm_{kind}"
            for kind in ("point", "line", "polygon")
        )
        assert connection.execute(shapes).fetchall() == [
            ("POINT(9.5 47.1)",),
            ("LINESTRING(9.5 47.1,9.52 47.1)",),
            ("POLYGON((9.5 47.1,9.52 47.1,9.51 47.11,9.5 47.1))",),
        ]
