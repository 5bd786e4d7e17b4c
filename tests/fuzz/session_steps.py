"""Random sessions that make, use and discard each part of a session's state.

A step is one batch in PostgreSQL's protocol. Steps are drawn without regard to what exists, so many
fail, and their errors are compared too. ``ON_ROWS`` makes a gateway forward a query.
"""

from collections.abc import Callable
from random import Random
from typing import Final

from tests.lib import raw_client as raw

ON_ROWS: Final = "FROM anchor"
SCHEMA: Final = """
CREATE TABLE anchor (one int PRIMARY KEY);
INSERT INTO anchor VALUES (1);
CREATE TABLE items AS SELECT generate_series(1, 9) AS id;
CREATE SCHEMA other;
CREATE TABLE other.items AS SELECT generate_series(11, 19) AS id;
CREATE SEQUENCE plain;
CREATE SEQUENCE cached CACHE 4;
CREATE TABLE drawn (a int DEFAULT nextval('plain'), b int DEFAULT nextval('cached'));
CREATE FUNCTION run(command text) RETURNS int LANGUAGE plpgsql
    AS 'BEGIN EXECUTE command; RETURN 1; END';
CREATE FUNCTION open_items() RETURNS refcursor LANGUAGE plpgsql
    AS 'DECLARE c refcursor; BEGIN OPEN c FOR SELECT id FROM items ORDER BY 1; RETURN c; END';
CREATE FUNCTION prepare_twice() RETURNS void LANGUAGE sql
    AS 'PREPARE p AS SELECT 1; DEALLOCATE p; PREPARE p AS SELECT 2';
GRANT ALL ON SCHEMA other TO PUBLIC;
GRANT ALL ON anchor, items, other.items, drawn, plain, cached TO PUBLIC;
SELECT pg_replication_origin_create(current_database());
SELECT lo_from_bytea(7001, 'abcdefghijklmnopqrstuvwxyz');
"""
ROLE: Final = "session_clerk"
_RESTART: Final = "SELECT setval('plain', 1), setval('cached', 1); DISCARD SEQUENCES"
_RELEASE: Final = (
    "ROLLBACK; RESET SESSION AUTHORIZATION; RESET ROLE; SELECT pg_advisory_unlock_all();"
    "SELECT pg_replication_origin_session_reset() WHERE pg_replication_origin_session_is_setup()"
)
"""A server may free what a session holds only after the next one has begun."""
_DROP_SLOT: Final = "SELECT pg_drop_replication_slot('session_slot')"
_VARIABLES: Final = {
    "app.tenant": ("a", "b"),
    "application_name": ("till", "shop"),
    "TimeZone": ("UTC", "Asia/Tokyo", "America/Lima"),
    "DateStyle": ("ISO, DMY", "ISO, MDY", "German"),
    "IntervalStyle": ("iso_8601", "sql_standard"),
    "bytea_output": ("escape", "hex"),
    "client_encoding": ("LATIN1", "UTF8"),
    "default_transaction_isolation": ("serializable", "repeatable read"),
    "default_transaction_read_only": ("on", "off"),
    "statement_timeout": ("1h", "0"),
    "search_path": ("other, public", "public"),
}
_FORMATS: Final = "timestamptz '2020-01-02 03:04+00', interval '1 day', 'a'::bytea"
_QUERIES: Final = (
    "SELECT 1",
    "SELECT min(id) FROM items",
    "SELECT $1 + id FROM items ORDER BY 1 LIMIT 2",
    rf"SELECT length('a\n') {ON_ROWS}",
    f"SELECT date '01/02/2020', timestamptz '2020-01-01' {ON_ROWS}",
)
_INSERT: Final = "INSERT INTO drawn DEFAULT VALUES RETURNING a, b"
Step = str | bytes
"""A simple query, or the messages before a Sync."""


def _select(rng: Random, *lists: str) -> str:
    return f"SELECT {rng.choice(lists)} {rng.choice(('', ON_ROWS))}"


def _maybe_nested(rng: Random, *commands: str) -> str:
    command = rng.choice(commands)
    nested = f"DO $d$ BEGIN {command}; END $d$", f"SELECT run($r${command}$r$)"
    return rng.choice((command, command, command, *nested))


def _variables(rng: Random) -> list[Step]:
    name = rng.choice(list(_VARIABLES))
    value, is_local = rng.choice(_VARIABLES[name]), rng.random() < 0.3
    written = value if name == "search_path" else f"'{value}'"
    change = rng.choice(
        (
            _maybe_nested(rng, f"SET {name} = {written}"),
            _select(rng, f"set_config('{name}', '{value}', {is_local})"),
            _maybe_nested(rng, f"RESET {name}", "RESET ALL"),
        )
    )
    shown = ", ".join(f"current_setting('{each}', true)" for each in _VARIABLES)
    return [rng.choice((change, change, _select(rng, shown, _FORMATS)))]


def _roles(rng: Random) -> list[Step]:
    what = rng.choice(("ROLE", "SESSION AUTHORIZATION"))
    shown = _select(rng, f"current_user = '{ROLE}', session_user = '{ROLE}'")
    return [rng.choice((_maybe_nested(rng, f"SET {what} {ROLE}", f"RESET {what}"), shown))]


def _prepare(rng: Random, name: str) -> list[Step]:
    first, second = rng.sample(_QUERIES, 2)
    step = rng.choice(
        (
            _maybe_nested(rng, f"PREPARE {name} AS {first}"),
            f"PREPARE {name} AS {first}; DEALLOCATE {name}; PREPARE {name} AS {second}",
            f"DEALLOCATE ALL; PREPARE p AS {first}; PREPARE q AS {second}",
            raw.parse(first, name),
            raw.parse(first),
            "SELECT prepare_twice()",
        )
    )
    if rng.random() < 0.7:
        return [step]
    rule = "standard_conforming_strings"
    return [f"SET escape_string_warning = off; SET {rule} = off", step, f"RESET {rule}"]


def _read_literals(rng: Random) -> list[Step]:
    """Prepare under one setting and execute under another."""
    name, value, expression = rng.choice(
        (
            ("DateStyle", "DMY", "date '01/02/2020'"),
            ("TimeZone", "'Asia/Tokyo'", "timestamptz '2020-01-01'"),
            ("transform_null_equals", "on", "one = NULL"),
        )
    )
    steps = [
        f"SET {name} = {value}",
        f"PREPARE r AS SELECT {expression} {ON_ROWS}",
        f"RESET {name}",
    ]
    steps += ["DISCARD PLANS"] * (rng.random() < 0.3)
    execute = raw.bind(statement="r") + raw.execute()
    return [*steps, *_transactions(rng), execute, raw.message(b"C", b"Sr\0")]


def _prepared_statements(rng: Random) -> list[Step]:
    name = rng.choice("pq")
    if rng.random() < 0.4:
        return _prepare(rng, name)
    values = ("5",) * (rng.random() < 0.2)
    uses = (
        f"EXECUTE {name}{'(5)' * len(values)}",
        raw.bind(*values, statement=name) + raw.execute(),
    )
    others = (
        raw.bind(*values) + raw.execute(),
        raw.describe("S", name),
        raw.message(b"C", f"S{name}\0".encode()),
        _maybe_nested(rng, f"DEALLOCATE {name}", "DISCARD PLANS"),
        "SELECT name, statement, parameter_types, from_sql FROM pg_prepared_statements ORDER BY 1",
    )
    return [rng.choice((*uses * 4, *others))]


def _sequences(rng: Random) -> list[Step]:
    name = rng.choice(("'plain'", "'cached'"))
    draws = _select(rng, f"nextval({name})"), _INSERT
    others = (
        _select(rng, f"currval({name})", "lastval()"),
        _select(rng, "lastval()", f"setval({name}, {rng.randint(1, 99)}, {rng.random() < 0.5})"),
    )
    return [rng.choice((*draws * 3, *others * 2, _maybe_nested(rng, "DISCARD SEQUENCES")))]


def _channels(rng: Random) -> list[Step]:
    name = rng.choice("mn")
    change = _maybe_nested(rng, f"LISTEN {name}", f"UNLISTEN {name}", "UNLISTEN *")
    shown = "ARRAY(SELECT pg_listening_channels() ORDER BY 1)"
    return [rng.choice((change, _select(rng, shown, f"pg_notify('{name}', 'x')")))]


def _advisory_locks(rng: Random) -> list[Step]:
    verb = rng.choice(("lock", "unlock", "xact_lock"))
    call = f"pg_advisory_{verb}{rng.choice(('', '_shared'))}({rng.randint(1, 2)})"
    held = "FROM pg_locks WHERE locktype = 'advisory' AND pid = pg_backend_pid() AND classid = 0"
    steps = (
        _select(rng, call, call, "pg_advisory_unlock_all()"),
        f"SELECT run('SELECT {call}')",
        f"SELECT objid, mode {held} ORDER BY 1, 2",
    )
    return [rng.choice(steps)]


def _cursors(rng: Random) -> list[Step]:
    query = "SELECT id FROM items ORDER BY 1"
    declare = f"DECLARE c SCROLL CURSOR WITH HOLD FOR {query}"
    steps = (
        *(declare, f"SELECT run('{declare}')", f"DECLARE c SCROLL CURSOR FOR {query}"),
        *("FETCH c", "FETCH 2 c", "SELECT run('MOVE c')", "CLOSE c", "CLOSE ALL"),
        raw.parse(query) + raw.bind(portal="c") + raw.execute("c", 1),
        raw.execute("c", 1),
        "SELECT name, is_holdable FROM pg_cursors WHERE name <> '' ORDER BY 1",
    )
    return [rng.choice(steps)]


def _cursor_names(rng: Random) -> list[Step]:
    steps = "SELECT open_items()", "DO 'BEGIN PERFORM open_items(); END'"
    return [rng.choice(steps)]


def _temporary_objects(rng: Random) -> list[Step]:
    action = rng.choice(("PRESERVE ROWS", "DELETE ROWS", "DROP"))
    create = f"CREATE TEMP TABLE mine (id int) ON COMMIT {action}"
    change = _maybe_nested(rng, create, create, create, "DROP TABLE mine", "DISCARD TEMP")
    return [rng.choice((change, "INSERT INTO mine TABLE anchor", "SELECT count(*) FROM mine"))]


def _seed(rng: Random) -> list[Step]:
    seed = rng.choice((_select(rng, "setseed(0.5)"), _maybe_nested(rng, "SET seed = 0.25")))
    return [seed, *_transactions(rng), _select(rng, "random()"), _select(rng, "random()")]


def _slots(rng: Random) -> list[Step]:
    create = "SELECT 1 FROM pg_create_logical_replication_slot('session_slot', 'pgoutput', true)"
    shown = "SELECT active_pid = pg_backend_pid() FROM pg_replication_slots"
    return [
        "ROLLBACK",
        rng.choice((create, f"SELECT run($r${create}$r$)")),
        _select(rng, "1"),
        f"{shown} WHERE slot_name = 'session_slot'",
        _DROP_SLOT,
    ]


def _origin(rng: Random) -> list[Step]:
    verb = rng.choice(("setup(current_database())", "reset()", "is_setup()"))
    call = _select(rng, f"pg_replication_origin_session_{verb}")
    return [rng.choice((call, f"SELECT run($r${call}$r$)"))]


def _python(rng: Random) -> list[Step]:
    body = "GD['n'] = GD.get('n', 0) + 1; plpy.execute('SET app.runs = %d' % GD['n'])"
    block = f"DO LANGUAGE plpython3u $p${body}$p$"
    return [rng.choice((block, f"SELECT run($r${block}$r$)")), "SHOW app.runs"]


def _large_objects(rng: Random) -> list[Step]:
    return [_select(rng, "lo_open(7001, 262144)", "loread(0, 2)")]


def _transactions(rng: Random) -> list[Step]:
    begin = rng.choice(("BEGIN", "BEGIN", "BEGIN ISOLATION LEVEL REPEATABLE READ"))
    first = f"SELECT one {ON_ROWS}"
    often = (["COMMIT", begin, first], ["ROLLBACK", f"{begin}; {first}"], ["COMMIT"])
    seldom = (
        *(["BEGIN"], ["ROLLBACK"], ["COMMIT AND CHAIN"], ["SAVEPOINT s"], ["ROLLBACK TO s"]),
        *([first], ["COMMIT", "DISCARD ALL"]),
    )
    return rng.choice((*often * 3, *seldom))


STEPS: Final[dict[str, tuple[Callable[[Random], list[Step]], float]]] = {
    "variables": (_variables, 0.6),
    "roles": (_roles, 0.2),
    "prepared statements": (_prepared_statements, 0.6),
    "read literals": (_read_literals, 0.1),
    "sequence values": (_sequences, 0.25),
    "channels": (_channels, 0.15),
    "advisory locks": (_advisory_locks, 0.15),
    "held cursors": (_cursors, 0.2),
    "names of cursors": (_cursor_names, 0.1),
    "temporary objects": (_temporary_objects, 0.06),
    "seed": (_seed, 0.05),
    "temporary slots": (_slots, 0.01),
    "replication origin": (_origin, 0.05),
    "Python dictionaries": (_python, 0.005),
    "large objects": (_large_objects, 0.05),
}
"""By part of the state: what draws its steps, and the share of the sessions that use it."""


def framed(steps: list[Step]) -> list[Step]:
    """Add what keeps a session apart from the previous one and the next."""
    text = str(steps)
    draws = any(name in text for name in ("plain", "cached", "drawn"))
    return [_RESTART] * draws + steps + [_RELEASE] * ("advisory" in text or "origin" in text)


def session_of(seed: int, number: int) -> tuple[list[str], list[Step]]:
    """Return a session's parts and steps. The first sessions have each part in turn."""
    rng = Random(f"{seed} {number}")
    parts = [
        name
        for at, (name, (_, share)) in enumerate(STEPS.items())
        if at == number or rng.random() < share
    ] or ["prepared statements"]
    steps: list[Step] = [rng.choice(("", "BEGIN; ")) + f"SELECT one {ON_ROWS}"]
    while len(steps) < 16:
        drawn = (_transactions if rng.random() < 0.25 else STEPS[rng.choice(parts)][0])(rng)
        text, last, form = drawn[0], steps[-1], rng.random()
        if len(drawn) == 1 and isinstance(text, str):
            if form < 0.15 and ";" not in text:
                drawn = [raw.run(text)]
            elif form < 0.25 and isinstance(last, str) and last != _DROP_SLOT:
                drawn = [f"{steps.pop()}; {text}"]
        steps += drawn
    return parts, steps
