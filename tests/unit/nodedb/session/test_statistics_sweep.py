"""What is counted stays true when the tallies of earlier versions and dropped tables are merged."""

from tests.unit.nodedb.session.session_world import Sessions


def test_sums_outlive_the_sweep_and_tallies_do_not() -> None:
    sessions = Sessions()
    user = sessions.user()
    user.run("CREATE TABLE kept (a int)")
    for _ in range(5):
        user.run("CREATE TABLE gone (a int); INSERT INTO gone VALUES (1); DROP TABLE gone")
        user.run("TRUNCATE kept; INSERT INTO kept VALUES (1), (2)")
    statistics = user.context.block.statistics
    assert len(statistics.tallies) == 10
    statistics.sweep(sessions.node.metadata.catalog)
    assert len(statistics.tallies) == 3
    assert user.run("SELECT n_tup_ins, n_live_tup FROM pg_stat_user_tables") == [(10, 2)]
    assert user.run("SELECT tup_inserted FROM pg_stat_database WHERE datname = 'nodedb'") == [(15,)]
