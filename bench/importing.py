"""The speed and memory of ``nodedb import``: ``python -m bench.importing [ROWS [KIND...]]``.

One table of six columns with a primary key and an index, in each dialect's dump, into a new node.
The table files share nine columns of random orders, in which few values recur.
"""

import datetime
import itertools
import multiprocessing
import os
import random
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from csv import writer
from decimal import Decimal
from pathlib import Path

import nodedb
from bench.servers import NODEDB, cpu_seconds

COLUMNS = "customer int NOT NULL, mail varchar(60), total decimal(10,2), placed {}, note text"
ORDER_COLUMNS = ["id", "customer", "mail", "zip", "total", "placed", "shipped", "paid", "note"]


def values(number: int) -> tuple[str, ...]:
    day = f"2024-{number % 12 + 1:02}-{number % 28 + 1:02} 10:00:00"
    total = f"{number % 9999 / 100:.2f}"
    return str(number), str(number % 5000), f"u{number}@example.org", total, day, "by the back door"


def row(number: int) -> str:
    return "({},{},'{}',{},'{}','{}')".format(*values(number))


def mysql(count: int) -> Iterator[str]:
    columns = COLUMNS.format("datetime")
    yield f"CREATE TABLE sale (id int AUTO_INCREMENT PRIMARY KEY, {columns}, KEY (customer));\n"
    for start in range(1, count + 1, 10_000):
        numbers = range(start, min(start + 10_000, count + 1))
        yield f"INSERT INTO sale VALUES {','.join(map(row, numbers))};\n"


def sqlite(count: int) -> Iterator[str]:
    columns = COLUMNS.format("datetime")
    yield f"PRAGMA foreign_keys=OFF;\nCREATE TABLE sale (id INTEGER PRIMARY KEY, {columns});\n"
    yield from (f"INSERT INTO sale VALUES{row(number)};\n" for number in range(1, count + 1))
    yield "CREATE INDEX by_customer ON sale (customer);\n"


def postgresql(count: int) -> Iterator[str]:
    yield "--\n-- PostgreSQL database dump\n--\n"
    yield f"CREATE TABLE public.sale (id int NOT NULL, {COLUMNS.format('timestamp')});\n"
    yield "COPY public.sale FROM stdin;\n"
    yield from ("\t".join(values(number)) + "\n" for number in range(1, count + 1))
    yield "\\.\n\n--\n-- Name: sale sale_pkey; Type: CONSTRAINT; Schema: public; Owner: -\n--\n\n"
    yield "ALTER TABLE ONLY public.sale\n    ADD CONSTRAINT sale_pkey PRIMARY KEY (id);\n"
    yield "CREATE INDEX by_customer ON public.sale (customer);\n"
    yield "--\n-- PostgreSQL database dump complete\n--\n"


def orders(count: int) -> Iterator[tuple[object, ...]]:
    chance = random.Random(1)
    notes = (None, None, "by the back door", "Müller, 2nd floor", 'ring at "Office"')
    for number in range(1, count + 1):
        placed = datetime.datetime(2020, 1, 1) + datetime.timedelta(
            0, chance.randrange(150_000_000)
        )
        shipped = placed.date() + datetime.timedelta(3) if chance.random() < 0.9 else None
        customer, total = chance.randrange(500_000), Decimal(chance.randrange(10**6)).scaleb(-2)
        yield (
            *(number, customer, f"u{customer}@example.org", f"{customer % 99_999:05}", total),
            *(placed, shipped, chance.random() < 0.8, chance.choice(notes)),
        )


def in_german(value: object) -> object:
    if isinstance(value, datetime.date):
        return value.strftime("%d.%m.%Y") + str(value)[10:]
    if isinstance(value, Decimal):
        return f"{value:,}".translate(str.maketrans(".,", ",."))
    return value


def write(kind: str, count: int, path: Path) -> None:
    if kind == "parquet":
        import pyarrow.parquet

        columns = [list(column) for column in zip(*orders(count), strict=True)]
        pyarrow.parquet.write_table(pyarrow.table(columns, ORDER_COLUMNS), path)
        return
    with path.open("w", encoding="utf-8", newline="") as file:
        if kind in DUMPS:
            file.writelines(DUMPS[kind](count))
        elif kind == "csv":
            writer(file).writerows(itertools.chain([ORDER_COLUMNS], orders(count)))
        else:
            rows = (map(in_german, order) for order in orders(count))
            writer(file, delimiter=";").writerows(itertools.chain([ORDER_COLUMNS], rows))


DUMPS = {dump.__name__: dump for dump in (postgresql, mysql, sqlite)}
ENDINGS = dict.fromkeys(DUMPS, "sql") | {"parquet": "parquet", "csv": "csv", "german": "csv"}


def main() -> None:
    count = int(sys.argv[1]) if len(sys.argv) > 1 else 1_000_000
    print("| file | MB | rows a second | CPU of the command | CPU of the node | memory, MB |")
    print("| --- | --- | --- | --- | --- | --- |")
    for kind in sys.argv[2:] or ENDINGS:
        with tempfile.TemporaryDirectory() as folder, nodedb.start(Path(folder, "store")) as node:
            dump = Path(folder, f"sales.{ENDINGS[kind]}")
            # A child's peak memory begins at its parent's, so another process holds the rows.
            with multiprocessing.get_context("spawn").Pool(1) as pool:
                pool.apply(write, (kind, count, dump))
            started, used = time.monotonic(), cpu_seconds(node.process_id)
            command = [str(NODEDB), "import", str(dump), "--quiet"]
            environment = os.environ | {"NODEDB_URL": node.url}
            process = subprocess.Popen(command, stdout=subprocess.DEVNULL, env=environment)
            _, status, usage = os.wait4(process.pid, 0)
            assert status == 0
            print(
                f"| {kind} | {dump.stat().st_size / 1e6:.0f} "
                f"| {count / (time.monotonic() - started):,.0f} "
                f"| {usage.ru_utime + usage.ru_stime:.1f} s "
                f"| {cpu_seconds(node.process_id) - used:.1f} s | {usage.ru_maxrss / 1024:.0f} |",
                flush=True,
            )


if __name__ == "__main__":
    main()
