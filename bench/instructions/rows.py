"""What is counted: pgbench's workloads, COPY, the shop's kinds of work, and what timers do."""

import itertools
from collections.abc import Callable
from functools import partial
from typing import NamedTuple

from bench.application import shop
from bench.application.work import KINDS, MIX, Choices, Operation

CUSTOMERS = 200
ACCOUNTS_PER_CUSTOMER = 10
COPY_ROWS = 1000
PGBENCH = (
    "CREATE TABLE pgbench_branches (bid int PRIMARY KEY, bbalance int, filler char(88))",
    "CREATE TABLE pgbench_tellers (tid int PRIMARY KEY, bid int, tbalance int, filler char(84))",
    "CREATE TABLE pgbench_accounts (aid int PRIMARY KEY, bid int, abalance int, filler char(84))",
    "CREATE TABLE pgbench_history"
    " (tid int, bid int, aid int, delta int, mtime timestamp, filler char(22))",
    "INSERT INTO pgbench_branches VALUES (1, 0)",
    "INSERT INTO pgbench_tellers SELECT g, 1, 0 FROM generate_series(1, 10) g",
    "INSERT INTO pgbench_accounts SELECT g, 1, 0, ''"
    f" FROM generate_series(1, {ACCOUNTS_PER_CUSTOMER * CUSTOMERS}) g",
)
BIG = ("CREATE TABLE big (id int PRIMARY KEY, bucket int, amount numeric(10,2), label text)",)
SHOP = tuple(shop.statements(CUSTOMERS))
_BALANCE = "SELECT abalance FROM pgbench_accounts WHERE aid = $1"
_copied_ids = itertools.count()
_mix = itertools.cycle(MIX)


class Row(NamedTuple):
    """``count`` operations are measured: a multiple of three, where the nodes take turns."""

    tables: tuple[str, ...]
    operation: Callable[[Choices], Operation]
    count: int = 12
    warm_up: int = 24
    before: Callable[[Choices], Operation] | None = None
    is_prepared: bool = True
    clients: int = 1
    seconds: int = 0
    """The operations are spread over this time, so that timers fire. Otherwise next to none passes."""
    rest_seconds: int = 0
    """A pause before the row, in which the nodes finish what earlier rows have left to do."""
    afterwards: str = ""
    """A small write. Followers hear of a commit with the next message, and so in a later row."""


def _select(choose: Choices) -> Operation:
    yield _BALANCE, choose.number() * ACCOUNTS_PER_CUSTOMER


def _update(choose: Choices, *, is_tpcb: bool = False) -> Operation:
    account, teller = choose.number() * ACCOUNTS_PER_CUSTOMER, choose.number() % 10 + 1
    delta = choose.number() * 10_000 // CUSTOMERS - 5000
    yield ("BEGIN",)
    yield "UPDATE pgbench_accounts SET abalance = abalance + $1 WHERE aid = $2", delta, account
    yield _BALANCE, account
    if is_tpcb:
        yield "UPDATE pgbench_tellers SET tbalance = tbalance + $1 WHERE tid = $2", delta, teller
        yield "UPDATE pgbench_branches SET bbalance = bbalance + $1 WHERE bid = $2", delta, 1
    yield (
        "INSERT INTO pgbench_history (tid, bid, aid, delta, mtime)"
        " VALUES ($1, $2, $3, $4, CURRENT_TIMESTAMP)",
        *(teller, 1, account, delta),
    )
    yield ("END",)


def _copy(_choose: Choices) -> Operation:
    lines = (
        f"{i}\t{i * 7919 % 1000}\t{i % 10_000}.{i % 100:02}\tlabel {i % 97}\n"
        for i in itertools.islice(_copied_ids, COPY_ROWS)
    )
    yield "COPY big FROM STDIN", "".join(lines).encode()


def _mixed(choose: Choices) -> Operation:
    return next(_mix)(choose)


def _nothing(_choose: Choices) -> Operation:
    yield from ()


_SCRIPTS = {"select": _select, "update": _update, "tpcb": partial(_update, is_tpcb=True)}
ROWS = {
    **{
        f"pgbench {name}, {mode}": Row(PGBENCH, script, 24, 36, is_prepared=mode == "prepared")
        for mode in ("prepared", "simple")
        for name, script in _SCRIPTS.items()
    },
    "COPY of 1,000 rows": Row(BIG, _copy, 3, 3, afterwards="INSERT INTO big VALUES (-1)"),
    **{
        name: Row(
            SHOP, kind.operation, *((3, 12) if kind.form == "ddl" else ()), before=kind.before
        )
        for name, kind in KINDS.items()
    },
    "mix of 6 clients, with timers": Row(SHOP, _mixed, 180, 180, clients=6, seconds=2),
    "second after the load": Row((), _nothing, 3, 0, seconds=3),
    "idle second": Row((), _nothing, 10, 0, seconds=10, rest_seconds=10),
}
_LONGER = {
    240: ("pgbench select, prepared", "pgbench select, simple", "row by key"),
    96: ("row by unique column", "row by uuid, with parent", "rows by foreign key"),
    36: (
        *("list of keys", "page of rows", "user's function", "update by key"),
        *("update with a trigger", "insert, unique column", "insert, two foreign keys"),
    ),
}
"""Cheap operations are repeated until their row has about ten million instructions.

A node sums up its statistics once in hundreds of statements, which must not decide a comparison.
"""
ROWS |= {name: ROWS[name]._replace(count=n) for n, names in _LONGER.items() for name in names}
