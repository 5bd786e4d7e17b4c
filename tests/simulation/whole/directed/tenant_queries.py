"""Random queries over the tables of ``led_tenants``, with tenants named in all kinds of places."""

from random import Random

_TABLES = {"projects": "id", "tasks": "project", "notes": "n"}
_WRAPPERS = (
    "SELECT t, v FROM {source} x WHERE {test}",
    "SELECT t, v FROM {source} x WHERE {test}",
    "SELECT t, v FROM {source} x ORDER BY v, t LIMIT 4",
    "SELECT t, count(*) FROM {source} x GROUP BY t",
    "SELECT t, count(*) FROM {source} x GROUP BY ROLLUP (t)",
    "SELECT t, rank() OVER (ORDER BY v) FROM {source} x",
    "SELECT DISTINCT ON (v) t, v FROM {source} x ORDER BY v, t",
    "SELECT coalesce(t, {{a}}), v FROM {source} x",
    "SELECT {{a}}, v FROM {source} x",
    "WITH w AS (SELECT * FROM {source} x) SELECT * FROM w x WHERE {test}",
)
_PAIRS = (
    *(
        f"SELECT {shown} FROM {{left}} x {kind} JOIN {{right}} y ON {{link}} WHERE {{test}}"
        for kind in ("INNER", "LEFT", "RIGHT", "FULL")
        for shown in ("x.t, y.v", "y.t, x.v")
    ),
    "SELECT * FROM {left} x WHERE NOT EXISTS (SELECT FROM {right} y WHERE {link})",
    "SELECT * FROM {left} x WHERE t = {{a}} AND v IN (SELECT v FROM {right} y WHERE {link})",
    "SELECT t, (SELECT count(*) FROM {right} y WHERE {link}) FROM {left} x",
    "SELECT x.t, m FROM {left} x, LATERAL (SELECT max(v) m FROM {right} y WHERE {link}) l",
    "SELECT * FROM {left} x EXCEPT SELECT * FROM {right} y",
)
_TESTS = ("?.t = {a}", "?.t = {a}", "?.t = {c}", "(?.t = {a} OR ?.t IS NULL)", "?.v = 1", "true")


def random_query(rng: Random) -> str:
    """Return a query in which ``{a}`` and ``{c}`` stand for tenants."""
    tables = rng.sample(sorted(_TABLES), rng.randint(2, 3))
    return f"SELECT * FROM {_relation(rng, tables)} x WHERE {_test(rng, 'x')} ORDER BY 1, 2"


def _test(rng: Random, aliases: str) -> str:
    return rng.choice(_TESTS).replace("?", rng.choice(aliases))


def _relation(rng: Random, tables: list[str]) -> str:
    """Return a sub-query with the columns ``t`` and ``v``."""
    if rng.random() < 0.3:
        text = rng.choice(_WRAPPERS).format(source=_relation(rng, tables), test=_test(rng, "x"))
    elif len(tables) == 1:
        return f"(SELECT t, {_TABLES[tables[0]]} AS v FROM {tables[0]})"
    else:
        cut, column = rng.randrange(1, len(tables)), rng.choice("ttv")
        text = rng.choice(_PAIRS).format(
            left=_relation(rng, tables[:cut]),
            right=_relation(rng, tables[cut:]),
            link=f"x.{column} = y.{column} AND {_test(rng, 'xy')}",
            test=_test(rng, "xy"),
        )
    return f"(SELECT * FROM ({text}) r (t, v))"
