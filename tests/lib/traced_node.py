"""Run in place of ``nodedb``: a node that says which of its files meet what may be suspended.

Two functions meet if one calls the other with nothing of the product between them. Each file is
named once on standard error, as ``meets FILE by CALLER > CALLEE``.
"""

import sys
from pathlib import Path
from types import FrameType

import nodedb.server.node.node
from nodedb.cli.main import main
from sql.functions.long_calls import SUSPENDABLE

ROOT = f"{Path(nodedb.server.node.node.__file__).parents[3]}/"
OUTSIDE, SUSPENDED, NODE = range(3)
kinds: dict[str, int] = {"<plan>": SUSPENDED, f"{ROOT}sql/errors.py": OUTSIDE}
named: set[str] = set()


def kind_of(frame: FrameType) -> int:
    code = frame.f_code
    kind = kinds.get(name := code.co_filename)
    if kind is None:
        if name.startswith((f"{ROOT}sql/", f"{ROOT}nodedb/session/programs/")):
            kind = SUSPENDED
        else:
            kind = NODE if name.startswith((f"{ROOT}nodedb/", f"{ROOT}cluster/")) else OUTSIDE
        kinds[name] = kind
    return SUSPENDED if kind == NODE and code in SUSPENDABLE else kind


def on_call(callee: FrameType, _event: str, _argument: object) -> None:
    kind = kind_of(callee)
    if kind == OUTSIDE or callee.f_code.co_name == "<module>":
        return
    caller = callee.f_back
    while caller is not None and kind_of(caller) == OUTSIDE:
        caller = caller.f_back
    if caller is not None and kind_of(caller) != kind:
        file = (callee if kind == NODE else caller).f_code.co_filename.removeprefix(ROOT)
        if file not in named:
            named.add(file)
            calls = f"{caller.f_code.co_qualname} > {callee.f_code.co_qualname}"
            print(f"meets {file} by {calls}", file=sys.stderr, flush=True)


if __name__ == "__main__":
    sys.settrace(on_call)
    sys.exit(main())
