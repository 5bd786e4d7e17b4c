"""Where the binder's modules meet: the handler of each expression class.

Modules such as ``expressions.scalar`` and ``subquery`` are mutually recursive; each adds its
handlers here and calls ``bind`` for operands, so their imports point one way.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import TYPE_CHECKING, Any, Final

if TYPE_CHECKING:
    from sql.ast.query import Expression
    from sql.binder.bound import BoundExpr
    from sql.binder.scopes.scope import Scope
    from sql.binder.state import BindState

Handler = Callable[["BindState", Any, "Scope"], "BoundExpr"]
HANDLERS: Final[dict[type, Handler]] = {}


def bind(state: BindState, node: Expression, scope: Scope) -> BoundExpr:
    """Bind one expression; unknown literals and untyped parameters stay unknown."""
    bound = HANDLERS[type(node)](state, node, scope)
    if state.recorder is not None and state.recorder.trace is not None:
        state.recorder.trace.note(node, bound, scope)
    return bound
