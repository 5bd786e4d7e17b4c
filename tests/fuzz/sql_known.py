"""Differences from PostgreSQL that are expected, each with its reason and an example.

A test runs the examples: one that no longer differs has to go.
"""

import re
from typing import Final, NamedTuple

from tests.fuzz.sql_case import Bound, Case, More, Simple, Step
from tests.fuzz.sql_compare import NULL_FLAGS
from tests.fuzz.sql_servers import PLANNED


class Known(NamedTuple):
    """One cause. ``case`` and ``kind`` are searched in the reduced case and its difference.

    The statements of ``example`` are separated by semicolons, or steps.
    """

    reason: str
    example: str | tuple[Step, ...]
    case: str
    kind: str

    def explains(self, case: str, kind: str) -> bool:
        """Tell whether this is the cause of a difference."""
        return bool(re.search(self.kind, kind) and re.search(self.case, case, re.I | re.S))

    def shown(self) -> Case:
        """Return the example."""
        if isinstance(self.example, str):
            return Case(tuple(map(Simple, self.example.split("; "))))
        return Case(self.example)


# By design.
EXPECTED: Final[tuple[Known, ...]] = (
    Known(
        "a FULL JOIN on any condition runs as a nested loop; PostgreSQL refuses it",
        "select * from t1 a full join t1 b on a.id < b.id",
        "full join",
        "^accepted: 0A000 FULL JOIN is only supported",
    ),
    Known(
        "the modifier of a CASE or COALESCE is that of all its branches; PostgreSQL's planner has "
        "left out those that constants rule out",
        "select case when false then '00:00'::time else '10:00'::time(0) end",
        "case|coalesce",
        "^other columns: modifier",
    ),
    Known(
        "a cursor whose condition is false is open on its table; PostgreSQL's plan does not read it",
        "declare c cursor for select from t5 where false; update t5 set o = 1 where current of c",
        "where current of",
        "^message cursor .* is not a simply updatable scan",
    ),
    Known(
        "of several foreign keys without a parent the first is named; PostgreSQL names that of the "
        "first row",
        "insert into t5 (id, t1_id, t3_k) values (91, null, 'none'), (92, 990, null)",
        "insert|update",
        "^message insert or update on table .* violates foreign key",
    ),
    Known(
        "of two failing statements in WITH whose results are joined, the order of the join decides "
        "which is named, in PostgreSQL too",
        "with w0 as (insert into t4 (id) select null from generate_series(1, 9) returning id), "
        "w1 as (insert into t2 (id) select null from generate_series(1, 2) returning id) "
        "select * from w0, w1",
        r"w0 as \((insert|update).* w1 as \((insert|update).* from w0, w1",
        "^message null value in column .*, not null value in column",
    ),
    Known(
        "a portal whose statement has failed is gone with its transaction; PostgreSQL answers its "
        "Execute as that of an empty statement",
        (
            Bound(
                "insert into t1 (id, c) values (1, '12345678901234567890.5')",
                portal="p",
                row_limit=2,
            ),
            More("p", 0),
        ),
        "-- Execute portal",
        "^refused: 25P02",
    ),
    Known(
        "constants are computed when a row needs them; PostgreSQL's planner does it ahead",
        "merge into t1 using t4 s on t1.id = s.id when not matched and false then insert (id, c) "
        "values (1, 100.00 - 12345678901234567890.5)",
        r"merge|where|with|conflict|join|case|(from|using|,) \( ?select",
        f"^(accepted: (22|0A000 cannot convert NaN)|SQLSTATE 22..., not (24000|42809)).*{PLANNED}$",
    ),
    Known(
        "rows are changed a batch at a time: of faults in several rows any may be named",
        "update t1 set a = 10 / (id - 3) returning ('x' || id)::int",
        r"update|merge|insert.*(select|\) *, *\()",
        # 21000: a row that ON CONFLICT or MERGE changes twice. 44000: one outside its view.
        "^SQLSTATE (2[23]...|44000), not (2[123]|44000)",
    ),
    Known(
        "a cursor or portal without ORDER BY that is read in parts returns rows in the order of "
        "their keys",
        "declare c cursor for select * from t3; move c; fetch 2 c",
        # What UPDATE and its like return is not sorted by an ORDER BY below.
        r"^(?!.*order by).*((fetch|move).* c\b|portal \w+, \d+ rows)"
        r"|^(update|delete|insert|merge|with).*\breturning\b.*portal \w+, \d+ rows",
        # Then WHERE CURRENT OF has another row.
        "^(other rows|refused: 23505|accepted: 23505)",
    ),
    Known(
        "of a frame that begins behind the row, first_value and nth_value are of the rows that are "
        "left; PostgreSQL's count excluded ties",
        "select first_value(x) over (order by y rows between 1 following and 2 following exclude "
        "ties) from (values (1, 1), (2, 1), (3, 2)) v (x, y)",
        "(first|nth|last)_value.*exclude ties",
        "^other rows",
    ),
    Known(
        "a byte that is no character is written as an escape",
        "select E'\\\\303'::\"char\"::bpchar",
        '"char"',
        "^(other rows|SQLSTATE 22021, not 22(001|P02)|accepted: 22021)"
        '|^message (?P<words>invalid input syntax for type [a-z ]+: ""), not (?P=words)',
    ),
    Known(
        "an aggregate over arrays names the first fault among its rows, sorted or not",
        "select array_agg(n order by n) from t3 cross join v1 group by m",
        "array_agg",
        "^(SQLSTATE (2202E, not 22004|22004, not 2202E)|message cannot accumulate .* arrays)",
    ),
    Known(
        "the binary format says whether an array has NULLs; PostgreSQL's slice says it of the whole",
        (Bound("select ('{3,NULL}'::int[])[:1]", is_binary=True),),
        "binary",
        f"^{NULL_FLAGS}$",
    ),
)
# Only where the PostgreSQL that judges is older than 15.20.
OF_EARLIER_MINORS: Final[tuple[Known, ...]] = (
    Known(
        "ON CONFLICT refuses a row that a view hides, as PostgreSQL does from 15.20 on",
        "insert into v1 (id) values (3) on conflict (id) do update set b = 'x'",
        r"into v\d.*on conflict.*do update",
        "^(SQLSTATE ....., not|refused:) 55000",
    ),
)
# Defects that somebody is at: they go when they are mended.
OPEN: Final[tuple[Known, ...]] = ()
