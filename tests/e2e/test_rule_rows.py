"""The rows of several SELECTs among a statement's rules, which the corpus cannot tell apart."""

from tests.lib.node_process import SqlServer

RULES = """
CREATE TABLE echoed (id int);
CREATE RULE a AS ON INSERT TO echoed DO ALSO (SELECT new.id AS n; SELECT 1 AS none WHERE false);
CREATE RULE b AS ON INSERT TO echoed DO ALSO SELECT 'x' AS word, -new.id AS negative
"""


def test_each_select_of_a_rule_has_its_own_rows(node: SqlServer) -> None:
    with node.connect() as connection:
        connection.execute(RULES)
        for count in (2, 1500):
            cursor = connection.execute(f"INSERT INTO echoed SELECT generate_series(1, {count})")
            sets = [
                ([c.name for c in each.description or ()], sorted(each.fetchall()))
                for each in cursor.results()
            ]
            assert sets == [
                (["n"], [(n,) for n in range(1, count + 1)]),
                (["none"], []),
                (["word", "negative"], [("x", n) for n in range(-count, 0)]),
            ]
            assert cursor.statusmessage == f"INSERT 0 {count}"
        extended = connection.execute("INSERT INTO echoed VALUES (%s)", (1,))
        assert (extended.description, extended.statusmessage) == (None, "INSERT 0 1")


def test_execute_sends_them_too(node: SqlServer) -> None:
    with node.connect() as connection:
        connection.execute("CREATE TABLE executed (id int)")
        connection.execute("CREATE RULE a AS ON INSERT TO executed DO ALSO SELECT new.id")
        connection.execute("PREPARE p AS INSERT INTO executed VALUES ($1)")
        for number in (3, 4):
            cursor = connection.execute(f"EXECUTE p({number})")
            assert (cursor.fetchall(), cursor.statusmessage) == ([(number,)], "INSERT 0 1")
