"""The program that imports whichever release its environment names, and forks nodes on request.

It runs by its path, since that environment does not lead to the package ``tests``.
"""

import gc
import importlib
import runpy
import socket
import sys
from pathlib import Path

_IMPORTED_BY_A_START = (
    "nodedb/node.py",
    "nodedb/server/node/node.py",
    "nodedb/server/console/console.py",
    "nodedb/server/http/port.py",
    "nodedb/server/member/member.py",
    "nodedb/server/member/data_groups.py",
)
"""Each release has only some of them."""

if __name__ == "__main__":
    gc.disable()
    import uvloop  # noqa: F401

    import nodedb
    from nodedb.cli.main import main

    for path in _IMPORTED_BY_A_START:
        if Path(nodedb.__file__).parents[1].joinpath(path).exists():
            importlib.import_module(path.removesuffix(".py").replace("/", "."))
    forking = runpy.run_path(str(Path(__file__).parents[1] / "lib/forking.py"))
    gc.freeze()
    gc.enable()
    sys.argv = forking["_fork_on_request"](socket.socket(fileno=0))
    sys.exit(main())
