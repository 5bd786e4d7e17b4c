"""The ``nodedb`` command, forked as nodes are: its imports take longer than most commands do."""

import subprocess
import tempfile
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor

from tests.lib.forking import NodeParents
from tests.lib.node_process import NODEDB, NodeProcess, _environment, run_to_end


def run_forked(arguments: Sequence[str], timeout: float = 60.0) -> subprocess.CompletedProcess[str]:
    """Do as ``run_to_end`` does, for a test that is not about the command's own start."""
    parents = NodeProcess.parents
    # In the tests of upgrades, each node has parents of its own.
    if not isinstance(parents, NodeParents) or not parents.can_start(_environment()):
        return run_to_end(arguments, timeout)
    command = [str(NODEDB), *arguments]
    with tempfile.TemporaryFile() as errors:
        process = parents.start(command, errors)
        with process.stdout, ThreadPoolExecutor(1) as pool:
            output = pool.submit(process.stdout.read)
            try:
                status = process.wait(timeout)
            finally:
                process.kill()
        errors.seek(0)
        texts = output.result().decode(), errors.read().decode()
    return subprocess.CompletedProcess(command, status, *texts)
