"""The functions of tablefunc as SQL declares them.

Their symbols are PostgreSQL's, for its manual has users declare functions of their own by them.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from sql.catalog.packaging.modules import LIBRARY_FOLDER, Module, ModuleFunction
from sql.errors import InvalidParameterValue
from sql.extensions.tablefunc import connectby, crosstab
from sql.functions.programs import ModuleProgram

if TYPE_CHECKING:
    from collections.abc import Iterator

    from sql.functions.context import ExecutionContext

MODULE: Final = Module("tablefunc")


@MODULE.function(
    "normal_rand(int4, float8, float8) RETURNS SETOF float8",
    options="VOLATILE STRICT",
    context=True,
)
def _normal(
    context: ExecutionContext, count: int, mean: float, deviation: float
) -> Iterator[float]:
    if count < 0:
        raise InvalidParameterValue("number of rows cannot be negative")
    return (context.random.normalvariate(mean, deviation) for _ in range(count))


def _declare(signature: str, symbol: str, result: str = "record") -> None:
    MODULE.script.append(
        f"CREATE FUNCTION {signature} RETURNS SETOF {result} LANGUAGE c STABLE STRICT"
        f" AS '{LIBRARY_FOLDER}tablefunc', '{symbol}'"
    )


for _symbol, _code in (
    ("crosstab", crosstab.by_position),
    ("crosstab_hash", crosstab.by_category),
    ("connectby_text", connectby.unordered),
    ("connectby_text_serial", connectby.ordered),
):
    MODULE.functions[_symbol] = ModuleFunction(
        ModuleProgram(_code), needs_context=False, needs_types=False
    )

_declare("crosstab(text)", "crosstab")
_declare("crosstab(text, int)", "crosstab")
_declare("crosstab(text, text)", "crosstab_hash")
for _count in (2, 3, 4):
    _columns = "".join(f", category_{number + 1} text" for number in range(_count))
    MODULE.script.append(f"CREATE TYPE tablefunc_crosstab_{_count} AS (row_name text{_columns})")
    _declare(f"crosstab{_count}(text)", "crosstab", f"tablefunc_crosstab_{_count}")
for _delimiter in ("", ", text"):
    _declare(f"connectby(text, text, text, text, int{_delimiter})", "connectby_text")
    _declare(f"connectby(text, text, text, text, text, int{_delimiter})", "connectby_text_serial")
