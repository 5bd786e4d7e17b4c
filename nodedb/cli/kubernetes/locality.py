"""The init container that gives a node the zone of its machine as its locality."""

import json
from pathlib import Path

from nodedb.cli.failure import CommandFailed
from nodedb.cli.kubernetes.api import KubernetesApi


def write_locality(api: KubernetesApi, config: Path, *, machine: str, label: str) -> None:
    """Write a file for ``nodedb start --config``. Raises CommandFailed, OSError."""
    zone = api.get(f"/api/v1/nodes/{machine}")["metadata"].get("labels", {}).get(label)
    if not zone:
        raise CommandFailed(f"the machine {machine} has no label {label}")
    config.write_text(f"locality = {json.dumps([f'zone={zone}'])}\n")
