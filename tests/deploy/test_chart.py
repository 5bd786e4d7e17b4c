"""What the Helm chart renders from its values, and which values it refuses."""

import base64
import os
import subprocess
from pathlib import Path
from typing import Any

import pytest
import yaml

from cluster.metadata.settings import BY_NAME
from cluster.transport.config import TlsFiles
from cluster.transport.credentials.driver import load_credentials, refusal_by_peers
from nodedb.cli.address import parse_sql_url
from nodedb.runtime.config import load_config
from tests.deploy import kubernetes_model as k8s
from tests.deploy.chart import CHART, IMAGE, ValuesRefused, helm, render
from tests.deploy.commands import flags_of, start_flags
from tests.deploy.conftest import ROOT
from tests.deploy.test_kubernetes import MANIFEST, settings
from tests.deploy.test_pods import HOSTS

EVERYTHING = yaml.safe_load("""
replicas: 5
replicationFactor: 5
imagePullSecrets: [{name: registry}]
resources: {limits: {memory: 8Gi}}
storage: {size: 1Ti, className: fast}
zones: {enabled: true}
ipv6: true
nodeSelector: {pool: databases}
tolerations: [{key: dedicated, operator: Exists}]
priorityClassName: high
podAnnotations: {team: shop}
serviceAccountAnnotations: {role: backups}
service: {type: LoadBalancer, annotations: {internal: "true"}}
nodeSettings:
  memory_bytes: 4294967296
  processes: auto
  drain_unready_seconds: 0
  set: ["search_path=a, b", lock_timeout=5s]
clusterSettings: {node_dead_after: 10min}
certificates: {issuerRef: {name: own-ca}, extraNames: [db.example.com]}
application: {database: shop, role: clerk}
backup: {location: /backups/shop, sharedClaim: shared, keySecret: key}
restore: {location: "s3://old/shop", credentialsSecret: s3, passphraseSecret: words}
monitoring: {serviceMonitor: true, labels: {release: prometheus}}
networkPolicy: {enabled: true, sqlFrom: [], httpFrom: [{namespaceSelector: {}}]}
""")


@pytest.fixture(scope="module")
def full() -> dict[str, Any]:
    return render("db", **EVERYTHING)


def decoded(secret: k8s.Secret) -> dict[str, str]:
    return {key: base64.b64decode(value).decode() for key, value in secret.data.items()}


def test_the_manifest_is_rendered_from_the_chart() -> None:
    environment = os.environ | {"HELM": helm(), "KUBECONFIG": os.devnull}
    text = subprocess.check_output([ROOT / "deploy/kubernetes/render"], env=environment, text=True)
    assert text == MANIFEST.read_text(), "run make manifest"
    lint = [helm(), "lint", "--strict", CHART, f"--set=image={IMAGE}"]
    subprocess.run(lint, env=environment, check=True)


def test_the_settings_that_values_may_name_exist() -> None:
    allowed = yaml.safe_load((CHART / "settings.yaml").read_text())
    assert set(allowed["nodeSettings"]) <= start_flags()
    assert not [name for name in allowed["clusterSettings"] if BY_NAME[name].is_fixed]


def test_another_size_restarts_no_pod() -> None:
    small, large = (render(replicas=n)["StatefulSet/nodedb"].spec for n in (3, 5))
    assert (small.replicas, large.replicas) == (3, 5)
    assert small.template == large.template


def test_the_chart_s_certificate_suits_every_pod_and_service(tmp_path: Path) -> None:
    objects = render()
    for name, text in decoded(objects["Secret/nodedb-secrets"]).items():
        (tmp_path / name).write_text(text)
    names = {"certificate": "tls.crt", "key": "tls.key", "authority": "ca.crt"}
    files = TlsFiles(**{kind: str(tmp_path / name) for kind, name in names.items()})
    credentials = load_credentials(files, checks_mode=False)
    for host in HOSTS.replace("*", "nodedb-7").split():
        assert refusal_by_peers(credentials, f"{host}:9400") == ""
    assert "Hostname mismatch" in refusal_by_peers(credentials, "nodedb-64.nodedb:9400")
    for name in ("Secret/nodedb-secrets", "Secret/nodedb-authority", "ConfigMap/nodedb-identity"):
        assert objects[name].metadata.annotations["helm.sh/resource-policy"] == "keep"


def test_cert_manager_is_asked_for_a_node_s_certificate(full: dict[str, Any]) -> None:
    asked = full["Certificate/db"].spec
    assert {"server auth", "client auth"} <= set(asked.usages)
    hosts = HOSTS.replace("nodedb", "db").split()
    assert set(asked.dnsNames) == {*hosts, "localhost", "db.example.com"}
    sources = full["StatefulSet/db"].spec.template.spec.volumes[0].projected.sources
    assert [one["secret"].name for one in sources] == ["db-secrets", asked.secretName]
    assert set(full["Secret/db-secrets"].data) == {"cluster-secret", "superuser-password"}


def test_the_node_understands_its_values(full: dict[str, Any], trusted: Path) -> None:
    (container,) = full["StatefulSet/db"].spec.template.spec.containers
    environment = settings(container, "db-4") | {"NODEDB_STORE": "/store"}
    config = load_config(
        flags_of(container.args, {"/certs": str(trusted)}), environment, os.devnull
    )
    assert (config.join[0], str(config.advertise_rpc)) == ("db-0.db:9400", "db-4.db:9400")
    assert (config.memory_bytes, config.replication_factor) == (1 << 32, 5)
    listening = [str(each) for each in (config.sql_addr, config.http_addr, config.rpc_addr)]
    assert listening == ["[::]:6432", "[::]:6480", "[::]:9400"]
    assert environment["FIRST_PODS"].split() == [f"db-{n}.db:6480" for n in range(3)]
    assert config.drain_unready_seconds == 0
    assert config.set == ("search_path=a, b", "lock_timeout=5s")
    assert config.backup_key_file == Path("/encryption/backup.key")


def test_every_pod_has_what_it_refers_to(full: dict[str, Any]) -> None:
    assert not [name for name in full if not name.partition("/")[2].startswith("db")]
    for name in ("StatefulSet/db", "Job/db-identity", "Job/db-setup"):
        pod = full[name].spec.template.spec
        account = full[f"ServiceAccount/{pod.serviceAccountName}"]
        assert account.metadata.annotations == {"role": "backups"}
        assert pod.imagePullSecrets == [{"name": "registry"}]
        mounts = {m.name for one in pod.containers + pod.initContainers for m in one.volumeMounts}
        assert mounts - {"data"} == {volume.name for volume in pod.volumes}


def test_the_application_s_secret_says_how_to_connect(full: dict[str, Any]) -> None:
    secret = decoded(full["Secret/db-app"])
    hosts = (("db-client.prod.svc", 6432),)
    assert parse_sql_url(secret["uri"])[:4] == (hosts, "clerk", secret["password"], "shop")


def test_prometheus_finds_each_pod_once(full: dict[str, Any]) -> None:
    wanted = full["ServiceMonitor/db"].spec.selector.matchLabels.items()
    found = [name for name, one in full.items() if wanted <= one.metadata.labels.items()]
    assert found == ["Service/db"]


def test_the_network_policy_admits_nodes_jobs_and_the_peers_named(full: dict[str, Any]) -> None:
    nodes, jobs, monitors = full["NetworkPolicy/db"].spec.ingress
    for rule, name in ((nodes, "StatefulSet/db"), (jobs, "Job/db-setup")):
        wanted = rule.peers[0]["podSelector"]["matchLabels"]
        assert wanted.items() <= full[name].spec.template.metadata.labels.items()
    assert nodes.ports == []
    assert monitors == k8s.IngressRule([{"namespaceSelector": {}}], [{"port": 6480}])


@pytest.mark.parametrize(
    ("values", "reason"),
    [
        ("replicas: 2", "it takes 3 nodes"),
        ("replicas: 65", "only 64 pods"),
        ("replicas: many", "integer"),
        ("replica: 5", "replica'? (is )?not allowed"),
        ("replicationFactor: 5", "needs as many nodes"),
        ("replicationFactor: 1", "must be 3 to 7"),
        ("clusterSettings: {replication_factor: 2}", "must be 3 to 7"),
        ("image: ''", "registry's host"),
        ("image: nodedb:0.1.0", "public registry"),
        ("name: my.db", "no dots"),
        ("storage: {size: 20GB}", "match pattern"),
        ("storage: {size: 200Mi}", "below 1G"),
        ("resources: {limits: {memory: 128Mi}}", "needs 512Mi"),
        ("resources: {requests: {memory: 4.5Gi}}", "requests.memory is above"),
        ("nodeSettings: {processes: 16}", "needs 512Mi"),
        ("nodeSettings: {memory_bytes: 8000000000}", "would be killed"),
        ("nodeSettings: {memory_bytes: 2Gi}", "without a unit"),
        ("nodeSettings: {store: /tmp}", "managed by the chart"),
        ("nodeSettings: {drain_seconds: 3600}", "at least 3640"),
        ("clusterSettings: {backup_location: /tmp}", "managed by the chart"),
        ("backup: {location: /backups}", "do not share"),
        ("backup: {location: /backups/../tmp, sharedClaim: c}", "do not share"),
        ("backup: {location: 'gs://b'}", "must be s3://"),
        ("backup: {location: 's3://b', stop: true}", "contradicts"),
        ("backup: {credentialsSecret: s3}", "there would be no backup"),
        ("backup: {location: 's3://b', schedule: nightly}", "five fields"),
        ("backup: {location: 's3://b', retention: 14}", "retention"),
        ("backup: {location: 's3://b', keySecret: k, passphraseSecret: p}", "only one"),
        ("{backup: {location: 's3://b/x/'}, restore: {location: 's3://b/x'}}", "one cluster"),
        ("application: {database: shop}", "role must be a name"),
        ("application: {database: shop, role: nodedb}", "belongs to the system"),
        ("certificates: {issuerRef: {kind: Issuer}}", "needs a name"),
        ("{existingSecret: true, certificates: {generation: 2}}", "renews only"),
        ("{existingSecret: true, certificates: {extraNames: [a]}}", "cannot change"),
        ("helmHooks: false", "would make new secrets"),
        ("{networkPolicy: {enabled: true}, monitoring: {serviceMonitor: true}}", "Prometheus out"),
    ],
)
def test_values_that_cannot_work_are_refused(values: str, reason: str) -> None:
    with pytest.raises(ValuesRefused, match=reason):
        render(**yaml.safe_load(values))
