"""``ln`` and ``exp`` to thousands of digits take seconds in one call of the library.

No signal interrupts such a call, so a child process makes it where the node has one.
"""

import pickle
from collections.abc import Callable
from decimal import Context, Decimal
from typing import Final, Literal

DIGITS_IN_PROCESS_MAX: Final = 1100
OUT_OF_PROCESS: Final[list[Callable[[str, str, bytes], bytes]]] = []
"""``sql.functions.long_calls.computed_out_of_process``, in a node."""


def computed(context: Context, function: Literal["ln", "exp"], value: Decimal) -> Decimal:
    """Return the function's result at the context's precision."""
    if context.prec <= DIGITS_IN_PROCESS_MAX or not OUT_OF_PROCESS:
        return context.ln(value) if function == "ln" else context.exp(value)
    call = pickle.dumps((context, function, value))
    return Decimal(OUT_OF_PROCESS[0](__name__, answer.__name__, call).decode())


def answer(call: bytes) -> bytes:
    """Compute in the child process."""
    context, function, value = pickle.loads(call)  # noqa: S301  the node's own
    return str(getattr(context, function)(value)).encode()
