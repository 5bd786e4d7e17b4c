"""Earlier commits of nodedb, unpacked from the repository's history so that nodes can run them."""

import subprocess
import sys
from pathlib import Path

from tests.lib.repository import ROOT

RELEASES = ("04c3864", "4457c64", "267f1499", "820dd788", "c6f27bdb", "8d9495ce")
"""The commits that users run, oldest first."""
LAST_COMMITS = {
    1: "803d249",
    2: "6b0200c",
    3: "57cc2a0",
    4: "04c3864",
    5: "b81d21e",
    6: "3268443",
    7: "3b85f64",
    8: "ac31925",
    9: "4457c64",
    10: "e482360",
    11: "c20bd1a",
    12: "866eff5",
    13: "f797fc6",
    14: "267f1499",
    15: "0056c32f",
    16: "80970332",
    17: "3b695274",
    18: "478b7930",
    19: "820dd788",
    20: "c6f27bdb",
    21: "8d9495ce",
}
"""For each earlier wire version, the last commit that spoke no newer one."""

# The module of the node depends on the commit's layout.
_IMPORT_THE_NODE = """
import importlib, importlib.util
name = "nodedb.node" if importlib.util.find_spec("nodedb.node") else "nodedb.server.node.node"
print(importlib.import_module(name).__file__)
"""


def unpack(commit: str, directory: Path) -> dict[str, str]:
    """Unpack a commit's packages; returns the environment in which ``nodedb`` runs them."""
    command = ["git", "-C", str(ROOT), "archive", commit, "nodedb", "sql", "cluster"]
    archive = subprocess.run(command, capture_output=True, check=False)
    assert not archive.returncode, f"this test needs the whole history: {archive.stderr.decode()}"
    directory.mkdir(exist_ok=True)
    subprocess.run(["tar", "-x", "-C", directory], input=archive.stdout, check=True)
    environment = {"PYTHONPATH": str(directory)}
    # This also writes the bytecode once, instead of in three nodes at the same time.
    question = [sys.executable, "-P", "-c", _IMPORT_THE_NODE]
    imported = subprocess.check_output(question, env=environment, text=True)
    assert imported.startswith(str(directory)), f"{commit} is hidden by {imported}"
    return environment
