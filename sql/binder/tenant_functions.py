"""Finds the functions that only give a tenant from the session's settings (ADR 0183).

PostgreSQL inlines neither PL/pgSQL nor a function with SECURITY DEFINER or SET. A policy such as
``org = current_org()`` would then hide its tenant from routing, which never runs a user's code. So
a statement on a sharded table inlines these too, if the expression has the value of the call.
For other stable functions, routing has only a guess (``sql.functions.last_results``).
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from sql.binder import bound as b
from sql.binder.tree import called_function, walk
from sql.functions.foresight import may_route_by
from sql.parser.lexer import tokenize

if TYPE_CHECKING:
    from sql.binder.state import BindState
    from sql.catalog.descriptors.routines import Routine


def has_one_result(call: b.CallExpr) -> bool:
    """Tell whether a call is of a stable routine, and has the same value for all rows."""
    function = call.function
    is_stable = function.call is not None and function.volatility == "stable"
    return is_stable and not function.returns_set and all(type(a) is b.Const for a in call.args)


def may_give_tenant(state: BindState, call: b.CallExpr) -> bool:
    """Tell whether a call may be the tenant of one of the statement's tables."""
    tables = filter(None, map(state.catalog.snapshot.table, state.needs.relations))
    is_value = has_one_result(call) and call.type.category != "P"
    return is_value and any(table.distribute_by for table in tables)


def returned_query(body: str) -> str:
    """Return the PL/pgSQL body ``BEGIN RETURN x; END`` as ``SELECT x``, and "" for any other."""
    tokens = tokenize(body)
    kinds = [kind for kind in tokens.kinds if kind != "EOF"]
    last = kinds.index(";") if ";" in kinds else 0
    if kinds[:2] != ["begin", "return"] or kinds[last + 1 :] not in (["end"], ["end", ";"]):
        return ""
    return "SELECT " + body[tokens.ends[1] : tokens.starts[last]]


def is_same_outside(routine: Routine, value: b.BoundExpr) -> bool:
    """Tell whether a body, with its arguments in it, reads only settings that its caller shares."""
    functions = filter(None, map(called_function, walk(value)))
    if not all(map(may_route_by, functions)) or dict(routine.settings).keys() - {"search_path"}:
        return False
    is_as_caller = not (routine.security_definer or routine.settings)
    return is_as_caller or all(map(_ignores_role_and_path, walk(value)))


def _ignores_role_and_path(node: Any) -> bool:
    """Rule out ``current_user``, the server's own settings, domains' checks and ``regclass``."""
    if (kind := getattr(node, "type", None)) and (
        kind.descriptor_id or (kind.element or kind).name.startswith("reg")
    ):
        return False
    if (function := called_function(node)) is None or function.volatility == "immutable":
        return True
    name = node.args[0] if function.name == "current_setting" else None
    return type(name) is b.Const and "." in (name.value or "")
