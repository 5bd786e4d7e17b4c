"""Compiles the expressions that routing, planning and advice compute ahead of a statement.

``sql.functions.foresight`` has the rules.
"""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING, Any

from sql.binder import bound as b
from sql.binder.tree import called_function
from sql.functions.foresight import call_sealed, needs_seal, refuse_if_sealed
from sql.planner.compiler.codegen import value_function
from sql.planner.walk import walk

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from sql.functions.context import ExecutionContext


def foreseen(
    expressions: Sequence[Any], *, single: bool = False
) -> Callable[[ExecutionContext], Any]:
    """Compile ``f(context)``, which raises an ``SqlError`` rather than run a user's code or wait.

    The caller then does without the values, and leaves any error to the execution.
    """
    compiled = value_function(expressions, None, single=single)
    if compiled.is_async:
        return partial(call_sealed, refuse_if_sealed)
    for node in walk(tuple(expressions)):
        function = called_function(node)
        if type(node) is b.RowCompareExpr or (function is not None and needs_seal(function)):
            return partial(call_sealed, compiled.call)
    return compiled.call
