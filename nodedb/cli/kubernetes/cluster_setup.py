"""The Job that brings a running cluster in line with the chart's values.

It restores first, because that needs an empty cluster. Then it creates the application's role and
database, and applies the settings. Every step may be repeated, and none drops anything. A ConfigMap
remembers that the restore is done, and which settings came from the values.
"""

from __future__ import annotations

import contextlib
import re
import subprocess
import sys
import time
from typing import TYPE_CHECKING, Final, NamedTuple

from nodedb.cli.address import OWN_PATH, parse_sql_url
from nodedb.cli.failure import CommandFailed
from nodedb.cli.sql_client import ConnectionFailed, SqlClient, SqlFailed
from sql.ast.deparse_names import quote_identifier, quote_literal

if TYPE_CHECKING:
    from nodedb.cli.kubernetes.api import KubernetesApi

_RETRY_SECONDS: Final = 2


class SetupValues(NamedTuple):
    """What the values ask for; a text is empty if they do not."""

    replicas: int
    settings: dict[str, str]
    database: str
    role: str
    restore_from: str
    restore_at: str


def set_up_cluster(
    api: KubernetesApi, name: str, values: SetupValues, *, url: str, role_password: str
) -> None:
    """Wait for the cluster, and apply the values. Raises CommandFailed, and the client's errors."""
    path = f"/api/v1/namespaces/{api.namespace}/configmaps/{name}-identity"
    notes = api.get(path).get("data", {})
    # Only an explicit value lowers the number of copies.
    managed = set(notes.get("settings", "").split()) - {"replication_factor"} | set(values.settings)
    with contextlib.closing(_connect(url)) as client:
        _refuse_stranded_nodes(client, name, values.replicas)
        cluster = client.run("SELECT value FROM [SHOW CLUSTER] WHERE property = 'cluster_id'")
        restore = f"{cluster.rows[0][0]} {values.restore_from} {values.restore_at}"
        if values.restore_from and notes.get("restored") != restore:
            _restore(client, url, values)
            api.patch(path, {"data": {"restored": restore}})
        if values.database:
            _create_application(client, values, role_password)
        # Noted beforehand too, so that a run that fails halfway leaves no setting unaccounted for.
        api.patch(path, {"data": {"settings": " ".join(sorted(managed))}})
        _apply_settings(client, {key: values.settings.get(key) for key in managed})
        api.patch(path, {"data": {"settings": " ".join(sorted(values.settings))}})


def _connect(url: str) -> SqlClient:
    while True:
        try:
            client = SqlClient(parse_sql_url(url))
        except ConnectionFailed as error:
            print(f"waiting for the cluster: {error}")
            time.sleep(_RETRY_SECONDS)
        else:
            client.run(OWN_PATH)
            client.run("SET standard_conforming_strings = on")
            return client


def _refuse_stranded_nodes(client: SqlClient, name: str, replicas: int) -> None:
    """Notice a cluster that was stopped, and has come back with fewer pods than it has members."""
    members = "SELECT address FROM [SHOW NODES] WHERE node_id > 0 AND state <> 'decommissioned'"
    for (address,) in client.run(members).rows:
        pod = re.match(rf"{re.escape(name)}-(\d+)(?=\.)", address or "")
        if pod and int(pod[1]) >= replicas:
            raise CommandFailed(
                f"{pod[0]} is still a member, but replicas is {replicas}. Keep its volume. Unless "
                "it is being decommissioned, return to the former number, and then shrink"
            )


def _restore(client: SqlClient, url: str, values: SetupValues) -> None:
    command = [sys.executable, "-m", "nodedb", "restore", values.restore_from, f"--url={url}"]
    if values.restore_at:
        command.append(f"--at={values.restore_at}")
    # The backup brings the old cluster's password, whose secret may be lost with that cluster.
    # A session that was opened beforehand puts this cluster's password back.
    status = subprocess.run(command, check=False).returncode  # noqa: S603
    _set_password(client, role=client.target.user, password=client.target.password or "")
    if status:
        raise CommandFailed("the restore did not succeed, so the other values were not applied")


def _create_application(client: SqlClient, values: SetupValues, password: str) -> None:
    role = quote_identifier(values.role)
    if [values.role] not in client.run("SELECT rolname FROM pg_roles").rows:
        client.run(f"CREATE ROLE {role} LOGIN")
    _set_password(client, role=values.role, password=password)
    if [values.database] not in client.run("SELECT datname FROM pg_database").rows:
        client.run(f"CREATE DATABASE {quote_identifier(values.database)} OWNER {role}")


def _set_password(client: SqlClient, *, role: str, password: str) -> None:
    client.run(f"ALTER ROLE {quote_identifier(role)} PASSWORD {quote_literal(password)}")


def _apply_settings(client: SqlClient, settings: dict[str, str | None]) -> None:
    """Set each one, or reset it for None."""
    # Backups end before, and begin after, a change of their other settings. Otherwise the default
    # retention could prune what the chosen one keeps.
    others = dict(settings)
    location = others.pop("backup_location", "")
    if location is None:
        client.run(_alter("backup_location", None))
    pending = [_alter(name, others[name]) for name in sorted(others)]
    # The election timeouts limit each other, so one may be accepted only after another.
    while pending:
        refusals = {}
        for statement in pending:
            try:
                client.run(statement)
            except SqlFailed as error:
                refusals[statement] = f"{statement}: {error.whole_message}"
        if len(refusals) == len(pending):
            raise CommandFailed("\n".join(refusals.values()))
        pending = list(refusals)
    if location:
        client.run(_alter("backup_location", location))


def _alter(name: str, value: str | None) -> str:
    if value is None:
        return f"ALTER CLUSTER RESET {quote_identifier(name)}"
    return f"ALTER CLUSTER SET {quote_identifier(name)} = {quote_literal(value)}"
