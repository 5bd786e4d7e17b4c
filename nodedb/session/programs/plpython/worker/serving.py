"""The Python process's main loop: it answers requests until it is killed or its node ends."""

from __future__ import annotations

import sys
from typing import TYPE_CHECKING, Final

from nodedb.runtime.workers.child import become_child
from nodedb.session.programs.plpython.worker.channel import NODE
from nodedb.session.programs.plpython.worker.dictionaries import Dictionaries
from nodedb.session.programs.plpython.worker.errors import CallRefused, report_of, spiexceptions
from nodedb.session.programs.plpython.worker.function import PythonDefinition, PythonFunction
from nodedb.session.programs.plpython.worker.plpy import make_module

if TYPE_CHECKING:
    from nodedb.session.programs.plpython.message import PlainMessage

_FRAMES_PER_CALL: Final = 20
"""Python's limit grows by so many with each nested call: how deep those go is the node's to say."""


def main() -> None:
    """Serve the node."""
    NODE.serve(become_child(), FunctionServer().answer)


class FunctionServer:
    """The functions that a statement has called so far."""

    def __init__(self) -> None:
        self._functions: dict[PythonDefinition, PythonFunction] = {}
        self._dictionaries = Dictionaries()
        self._plpy = sys.modules["plpy"] = make_module()
        sys.modules["spiexceptions"] = sys.modules["plpy.spiexceptions"] = spiexceptions

    def answer(self, message: PlainMessage) -> PlainMessage:
        """Carry out a request of the node."""
        kind, *values = message
        if kind == "save":
            return "done", self._dictionaries.save()
        if kind == "restore":
            self._dictionaries.restore(*values)
            return "done", None
        try:
            function = self._function(PythonDefinition(*values[0]))
        except CallRefused as refusal:
            return "failed", refusal.report
        if kind == "check":
            return "done", None
        limit = sys.getrecursionlimit()
        sys.setrecursionlimit(limit + _FRAMES_PER_CALL)
        try:
            return "done", getattr(function, kind)(*values[1:])
        except CallRefused as refusal:
            return "failed", refusal.report
        except BaseException as error:  # noqa: BLE001  the function's own, sys.exit() too
            return "failed", {**report_of(error), "where": function.traceback(error)}
        finally:
            sys.setrecursionlimit(limit)

    def _function(self, definition: PythonDefinition) -> PythonFunction:
        if definition in self._functions:
            return self._functions[definition]
        names = {"__name__": "__main__", "plpy": self._plpy, "GD": self._dictionaries[()], "SD": {}}
        if definition.kind == "block":
            return PythonFunction(definition, names)
        names["SD"] = self._dictionaries[tuple(definition)]
        function = self._functions[definition] = PythonFunction(definition, names)
        return function
