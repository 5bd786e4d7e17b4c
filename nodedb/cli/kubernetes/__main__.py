"""The commands that the chart's templates name. They work only inside a pod.

python -m nodedb.cli.kubernetes leave
python -m nodedb.cli.kubernetes locality MACHINE LABEL FILE
python -m nodedb.cli.kubernetes setup NAME JSON
"""

import json
import os
import sys
from collections.abc import Mapping
from pathlib import Path
from typing import Final

from nodedb.cli.failure import CommandFailed
from nodedb.cli.kubernetes.api import KubernetesApi
from nodedb.cli.kubernetes.cluster_setup import SetupValues, set_up_cluster
from nodedb.cli.kubernetes.leaving import leave
from nodedb.cli.kubernetes.locality import write_locality
from nodedb.cli.sql_client import ConnectionFailed, SqlFailed

_IN_POD: Final = KubernetesApi(
    "https://kubernetes.default.svc", Path("/var/run/secrets/kubernetes.io/serviceaccount")
)


def run(api: KubernetesApi, words: list[str], environment: Mapping[str, str]) -> None:
    """Carry out one of the commands."""
    match words:
        case ["leave"]:
            first_pods = environment.get("FIRST_PODS", "").split()
            leave(api, environment["POD_NAME"], Path(environment["NODEDB_STORE"]), first_pods)
        case ["locality", machine, label, file]:
            write_locality(api, Path(file), machine=machine, label=label)
        case ["setup", name, values]:
            set_up_cluster(
                api,
                name,
                SetupValues(**json.loads(values)),
                url=environment["NODEDB_URL"],
                role_password=environment.get("APPLICATION_PASSWORD", ""),
            )
        case _:
            raise CommandFailed("expected leave, locality or setup, with its arguments")


if __name__ == "__main__":
    try:
        run(_IN_POD, sys.argv[1:], os.environ)
    except (CommandFailed, ConnectionFailed, SqlFailed, OSError) as error:
        sys.exit(f"nodedb: {error}")
