"""Queries over partitions and child tables answer as over one plain table with the same rows."""

from __future__ import annotations

import os
import random
from itertools import count, pairwise

import pytest

from tests.unit.nodedb.session.session_world import Sessions, User

COLUMNS = "id int NOT NULL, a int, b int8, s text, d timestamp"
VALUES = {
    "a": [str(n) for n in range(12)],
    "b": [str(n) for n in range(6)],
    "s": [f"'{letter}'" for letter in "abcdef"],
    "d": [f"'2020-01-0{day}'" for day in range(1, 8)],
}
VALUES["(a + b)"] = VALUES["a"]
OPERATORS = ("=", "=", "<", "<=", ">", ">=", "<>")


class Maker:
    def __init__(self, user: User, seed: int) -> None:
        self.user = user
        self.chance = random.Random(seed)
        self.numbers = count()

    def bounds(self) -> tuple[str, list[str]]:
        pick = self.chance
        keys = pick.sample(list(VALUES), pick.choice((1, 1, 2)))
        strategy = pick.choice(("range", "range", "list", "hash"))
        if strategy == "hash":
            found = [f"FOR VALUES WITH (MODULUS 3, REMAINDER {n})" for n in range(3)]
            return f"hash ({', '.join(keys)})", found
        if strategy == "list":
            values = pick.sample([*VALUES[keys[0]], "NULL"], 6)
            found = [f"FOR VALUES IN ({', '.join(values[n : n + 2])})" for n in (0, 2, 4)]
            return f"list ({keys[0]})", [*found, "DEFAULT"][: pick.choice((3, 4))]
        domains = [["MINVALUE", *VALUES[key], "MAXVALUE"] for key in keys]
        places = {tuple(pick.randrange(len(each)) for each in domains) for _ in range(5)}
        points = []
        for place in sorted(places):
            point = [each[at] for each, at in zip(domains, place, strict=True)]
            points.append(", ".join(point[:1] * len(keys) if "VALUE" in point[0] else point))
        pairs = pairwise(dict.fromkeys(points))
        found = [f"FOR VALUES FROM ({x}) TO ({y})" for x, y in pairs if pick.random() < 0.9]
        return f"range ({', '.join(keys)})", found + ["DEFAULT"] * pick.randrange(2)

    def partitioned(self, names: str, beginning: str, depth: int) -> None:
        """Make a table of each name, all with the same bounds."""
        keys, bounds = self.bounds()
        for name in names.split():
            self.user.run(f"CREATE TABLE {name} {beginning.format(name[0])} PARTITION BY {keys}")
        parent = names.split(maxsplit=1)[0][1:]
        for bound in bounds:
            number = next(self.numbers)
            child = f"PARTITION OF {{}}{parent} {bound}"
            if depth and self.chance.random() < 0.3:
                self.partitioned(f"t{number} u{number}", child, depth - 1)
                continue
            for letter in "tu":
                self.user.run(f"CREATE TABLE {letter}{number} {child.format(letter)}")
                self.user.run(f"CREATE INDEX ON {letter}{number} (a)")

    def inherited(self) -> None:
        for name in "tu":
            self.user.run(f"CREATE TABLE {name} ({COLUMNS})")
        for number in range(5):
            check = f"CHECK ({self.condition(1, is_stored=True)})"
            self.user.run(f"CREATE TABLE t{number} (x int, {check}) INHERITS (t)")

    def value(self, key: str) -> str:
        return "NULL" if self.chance.random() < 0.07 else self.chance.choice(VALUES[key])

    def condition(self, depth: int, *, is_stored: bool = False) -> str:
        pick = self.chance
        if depth and pick.random() < 0.7:
            parts = [self.condition(depth - 1, is_stored=is_stored) for _ in range(2)]
            joined = pick.choice((" AND ", " AND ", " OR ")).join(parts)
            return f"{pick.choice(('', '', '', 'NOT '))}({joined})"
        key, operator = pick.choice(list(VALUES)), pick.choice(OPERATORS)
        one, other = self.value(key), self.value(key)
        sql_type = {"s": "text", "d": pick.choice(("date", "timestamp", "timestamptz"))}.get(
            key, "int"
        )
        forms = [
            *[f"{key} {operator} {one}"] * 3,
            f"{one}::{sql_type} {operator} {key}",
            f"{key} IS {pick.choice(('', 'NOT '))}NULL",
            f"{key} {pick.choice(('', 'NOT '))}IN ({one}, {other})",
            f"{key} {operator} {pick.choice(('ANY', 'ALL'))} (ARRAY[{one}, {other}]::{sql_type}[])",
            f"({key}, id) {operator} ({one}, 30)",
        ]
        if not is_stored:
            forms += [f"{key} {operator} (SELECT {one}::{sql_type})"]
            forms += [f"{key} IN (SELECT {one}::{sql_type})"]
        return pick.choice(forms)

    def fill(self, tables: list[str]) -> None:
        for number in range(80):
            row = ", ".join([str(number), *(self.value(key) for key in "absd")])
            task = self.user.start(f"INSERT INTO {self.chance.choice(tables)} VALUES ({row})")
            assert task.done
        self.user.run("INSERT INTO u SELECT * FROM t WHERE id % 3 > 0")
        self.user.run("CREATE TABLE plain_t AS TABLE t; CREATE TABLE plain_u AS TABLE u")

    def query(self) -> str:
        pick, where = self.chance, self.condition(2)
        key = pick.choice("absd")
        order = f"{key} {pick.choice(('', 'DESC'))} {pick.choice(('', '', 'NULLS FIRST'))}"
        join = f"{pick.choice(('', 'LEFT', 'RIGHT', 'FULL'))} JOIN"
        keys = ", ".join(pick.sample("absd", pick.choice((1, 3, 4))))
        return pick.choice(
            [
                *[f"SELECT id FROM {{t}} WHERE {where} ORDER BY id + 0"] * 4,
                f"SELECT {key} FROM {{t}} WHERE {where} ORDER BY {order} LIMIT 9",
                f"SELECT min(a), max(a) FROM {{t}} WHERE {where}",
                f"SELECT {keys}, count(*), sum(id) FROM {{t}} WHERE {where} GROUP BY {keys}"
                f" ORDER BY {keys}",
                f"SELECT x.id, y.id FROM (SELECT * FROM {{t}} WHERE {where}) x {join} {{u}} y"
                f" USING ({keys}) ORDER BY 1, 2",
                f"SELECT id FROM (VALUES (1), (7)) v (x) JOIN {{t}} ON a = x AND {where}"
                " ORDER BY 1",
            ]
        )


@pytest.mark.thorough
@pytest.mark.sample(1)
@pytest.mark.parametrize("kind", ["partitions", "more partitions", "heirs"])
def test_answers_are_those_of_a_plain_table(kind: str) -> None:
    seed = int(os.environ.get("SEED", random.randrange(1 << 32)))
    print(f"SEED={seed}")
    user = Sessions().user()
    maker = Maker(user, seed)
    if kind == "heirs":
        maker.inherited()
        maker.fill(["t", *(f"t{number}" for number in range(5))])
    else:
        maker.partitioned("t u", f"({COLUMNS})", 1)
        maker.fill(["t"])
    user.run("SET enable_partitionwise_join = on; SET enable_partitionwise_aggregate = on")
    for _ in range(50):
        query = maker.query()
        expected = user.run(query.format(t="plain_t", u="plain_u"))
        assert user.run(query.format(t="t", u="u")) == expected, query
