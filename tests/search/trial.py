"""A trial is one command with its seed. This module runs it, and reads what it has found."""

import contextlib
import fcntl
import os
import re
import shlex
import signal
import subprocess
import sys
import tempfile
import threading
import time
from dataclasses import dataclass, replace
from pathlib import Path

from tests.lib.repository import ROOT

HANG = "it hangs"
_POLL_SECONDS = 0.02
_LEAKING = ("NODEDB_", "PYTHON", "PYTEST_", "TEST_SEED")
"""Variables with which a trial would import other code, or do more than its command says."""
_BROKEN_CODE = re.compile(r"(?<![\w.])(ImportError|ModuleNotFoundError|SyntaxError): ")
_RAISED = re.compile(r'^  File ".*", line \d+, in (\S+)\n(?:    .*\n)*(\w.*)', re.M)
_MESSAGE_CHARACTERS = 70


@dataclass(frozen=True)
class Trial:
    kind: str
    arguments: tuple[str, ...]
    """Those of ``python``."""
    finding: str
    """A regular expression for the words with which the runner names one thing that it has found."""
    cost: float
    """About so many seconds of processor time."""
    needs: tuple[Path, ...] = ()
    covers: tuple[tuple[str, str], ...] = ()
    """Pairs such as ``("faults", "kill")``."""
    case: tuple[str, str] | None = None
    """A regular expression for the words that name a failing case, and a template of the options
    that run only this case."""

    @property
    def command(self) -> str:
        return shlex.join(("python", *self.arguments))

    def cases_in(self, output: str) -> list["Trial"]:
        """Return a trial for each failing case that the output names."""
        if self.case is None:
            return []
        pattern, template = self.case
        named = dict.fromkeys(each.expand(template) for each in re.finditer(pattern, output, re.M))
        return [self._with(options.split()) for options in named]

    def _with(self, options: list[str]) -> "Trial":
        flags = {option.partition("=")[0] for option in options}
        kept = (word for word in self.arguments if word.partition("=")[0] not in flags)
        return replace(self, arguments=(*kept, *options))

    def run(self, seconds: float, stop: threading.Event) -> "Outcome":
        """Run it for at most so many seconds, or until ``stop``. No child outlives it."""
        deadline, has_hung = time.monotonic() + seconds, False
        environment = {k: v for k, v in os.environ.items() if not k.startswith(_LEAKING)}
        with tempfile.TemporaryFile("a+", errors="replace") as output:
            fcntl.fcntl(output, fcntl.F_SETFL, os.O_APPEND)  # A runner may open /dev/stdout again.
            process = subprocess.Popen(
                [sys.executable, "-u", *self.arguments],
                cwd=ROOT,
                env=environment,
                stdin=subprocess.DEVNULL,
                stdout=output,
                stderr=output,
                start_new_session=True,
            )
            while not (ended := os.wait4(process.pid, os.WNOHANG))[0]:
                if stop.wait(_POLL_SECONDS) or time.monotonic() > deadline:
                    has_hung = True
                    _kill_group(process.pid)
            _kill_group(process.pid)
            _, status, usage = ended
            process.returncode = os.waitstatus_to_exitcode(status)
            output.seek(0)
            return Outcome(
                None if has_hung else process.returncode,
                output.read(),
                usage.ru_utime + usage.ru_stime,
            )


@dataclass(frozen=True)
class Outcome:
    status: int | None
    """None if the process had to be killed."""
    output: str
    cpu_seconds: float = 0.0

    def findings(self, pattern: str) -> set[str]:
        """Return what a runner has reported, and the exceptions beside it.

        The set is empty if the runner has passed, or has failed without a finding of its own: for
        an unknown option, say, or because a server did not start.
        """
        if self.status is None:
            return {HANG}
        named = {found[found.lastindex or 0] for found in re.finditer(pattern, self.output, re.M)}
        if self.status != 1 or not named or _BROKEN_CODE.search(self.output):
            return set()
        return named | _exceptions(self.output)


def _exceptions(output: str) -> set[str]:
    """Name each by the function that has raised it, and its message's beginning without numbers."""
    ungrouped = re.sub(r"(?m)^ +\| ", "", output)
    return {
        f"{function}: {re.sub(r'(0x)?[0-9][0-9a-f.]*', '#', message)[:_MESSAGE_CHARACTERS]}"
        for function, message in _RAISED.findall(ungrouped)
    }


def _kill_group(leader: int) -> None:
    with contextlib.suppress(ProcessLookupError, PermissionError):
        os.killpg(leader, signal.SIGKILL)
