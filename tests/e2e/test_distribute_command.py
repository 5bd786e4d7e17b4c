"""What ``nodedb distribute`` says of its gain, and the rule that its flags store."""

import pytest

from nodedb.cli.main import main
from tests.doctor.practice import url

pytestmark = pytest.mark.distribution("auto")

TABLES = """CREATE TABLE a (org int NOT NULL); CREATE TABLE b (org int CHECK (org IS NOT NULL));
    CREATE TABLE c ("orgId" int NOT NULL)"""


def test_it_tells_how_much_would_leave_the_home(serve, tmp_path, capsys):
    def report(*flags):
        assert main(["distribute", "--url", url(server), "--by", "org", *flags]) == 0
        return capsys.readouterr().out

    with serve(tmp_path) as server:
        db = server.connect()
        db.execute(TABLES)
        assert "No statements are recorded, so the gain is unknown." in report()
        for name in "abbc":
            db.execute(f"SELECT * FROM {name}")
        plain = report()
        assert "Left because of NULLs: 1." in plain
        assert "1 of 4 recorded calls (25%) would leave the home.\nThat is too little" in plain
        wider = report("--nullable", "--also-by", "orgId", "--apply")
        assert "4 of 4 recorded calls (100%) would leave the home.\n0 of 4" in wider
        db.execute('CREATE TABLE d ("orgId" int)')
        options = db.execute("SELECT reloptions FROM pg_class WHERE relname = 'd'").fetchone()
        assert options == (['distribute_by="orgId" NULL'],)


@pytest.mark.parametrize("reconnects", [False, True])
def test_statements_on_the_fast_path_count_after_a_reset(serve, tmp_path, capsys, reconnects):
    with serve(tmp_path) as server:
        db, application = server.connect(), server.connect()
        db.execute("CREATE EXTENSION pg_stat_statements")
        db.execute("CREATE TABLE a (org int NOT NULL); CREATE TABLE h (id int PRIMARY KEY, n int)")
        db.execute("CREATE TABLE w (id serial PRIMARY KEY, n int)")
        for _ in range(2):
            db.execute("SELECT pg_stat_statements_reset()")
            application = server.connect() if reconnects else application
            for _ in range(20):
                application.execute("SELECT count(*) FROM a WHERE org = %s", [1])
                application.execute("UPDATE h SET n = 1 WHERE id = %s", [1])
                with application.transaction():
                    application.execute("INSERT INTO w (n) VALUES (%s)", [1])
                    application.execute("DELETE FROM w WHERE n = %s", [1])
            assert main(["distribute", "--url", url(server), "--by", "org"]) == 0
            assert "20 of 80 recorded calls (25%) would leave the home." in capsys.readouterr().out
