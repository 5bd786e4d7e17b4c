"""Running the product as an account that is not root's, from tests that run as root."""

import os
import shutil
import subprocess

import pytest

ACCOUNT = 10001
"""User and group, as in the image."""


def as_account() -> list[str]:
    """Return what to put before a command; skips the test where that cannot be done.

    The account may read everything, for the checkout and Python may lie in root's home.
    """
    right = "+dac_read_search"
    prefix = ["setpriv", f"--reuid={ACCOUNT}", f"--regid={ACCOUNT}", "--clear-groups"]
    prefix += [f"--inh-caps={right}", f"--ambient-caps={right}"]
    if os.geteuid() != 0 or shutil.which("setpriv") is None:
        pytest.skip("needs root and setpriv, to run a node as another account")
    if subprocess.run([*prefix, "true"], capture_output=True, check=False).returncode:
        pytest.skip("setpriv may not change the account here")
    return prefix
