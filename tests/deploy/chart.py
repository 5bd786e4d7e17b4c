"""Renders the Helm chart. No Kubernetes is asked, and tests are skipped without Helm."""

import json
import os
import shutil
import subprocess
import sys
from typing import Any

import pytest

from sql.release import RELEASE
from tests.deploy import kubernetes_model as k8s
from tests.deploy.conftest import ROOT

CHART = ROOT / "deploy/chart"
IMAGE = f"localhost/nodedb:{RELEASE}"


class ValuesRefused(Exception):
    """Helm did not render the chart."""


def helm() -> str:
    """Return the Helm of ``make helm``, or else the one in PATH."""
    found = shutil.which("helm", path=f"{sys.prefix}/helm/bin:{os.environ['PATH']}")
    return found or pytest.skip("helm is not installed; `make helm` installs it")


def render(name: str = "nodedb", **values: Any) -> dict[str, Any]:
    """Return the validated objects by ``Kind/name``, for the namespace ``prod``."""
    done = subprocess.run(
        [helm(), "template", name, CHART, "--namespace=prod", "--values=-"],
        input=json.dumps({"image": IMAGE} | values),
        env=os.environ | {"KUBECONFIG": os.devnull},
        capture_output=True,
        text=True,
        check=False,
    )
    if done.returncode:
        raise ValuesRefused(done.stderr)
    return {f"{type(one).__name__}/{one.metadata.name}": one for one in k8s.load(done.stdout)}
