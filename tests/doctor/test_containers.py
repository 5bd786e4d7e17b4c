"""Doctor's remedies for nodes in containers."""

import datetime

import pytest

from nodedb.cli.doctor.diagnosis import diagnose
from nodedb.cli.doctor.facts import ClusterFacts, ExaminedNode, GatheredFacts
from nodedb.cli.doctor.findings import DoctorThresholds
from nodedb.cli.free_ports import free_port
from nodedb.cli.main import main

NOW = datetime.datetime(2026, 1, 1, tzinfo=datetime.UTC)


def remedies(container, **of_first):
    flags = {"container": [container]} if container else {}
    nodes = [
        ExaminedNode(node_id=1, address="node1:9400", answers=True, flags=flags, **of_first),
        ExaminedNode(node_id=13, address="node3:9400", answers=False),
    ]
    facts = GatheredFacts(now=NOW, cluster=ClusterFacts(has_quorum=False, nodes=nodes))
    return {finding.check: finding.command for finding in diagnose(facts, DoctorThresholds())}


@pytest.mark.parametrize(
    ("container", "command"),
    [
        ("", "systemctl start nodedb"),
        ("compose", "docker compose up --detach node3"),
        ("docker", "docker ps --all"),
        ("kubernetes", "kubectl describe pod node3"),
    ],
)
def test_a_node_that_is_down(container, command):
    found = remedies(container)
    assert found["node-down"] == found["no-quorum"] == command


def test_settings_and_certificates_are_changed_through_compose():
    found = remedies("compose", descriptors=99, descriptors_limit=100)
    assert found["descriptors-short"] == "docker compose up --detach node1"
    found = remedies("compose", certificate="node.crt", certificate_expires_at=NOW)
    assert found["certificate-expires"] == "docker compose run --rm -e RENEW=yes certs"


def test_without_an_answer_doctor_goes_by_its_own_container(monkeypatch, capsys):
    monkeypatch.setenv("NODEDB_CONTAINER", "compose")
    assert main(["doctor", "--url", f"postgresql://127.0.0.1:{free_port()}"]) == 4
    assert "$ docker compose up --detach\n" in capsys.readouterr().out


def test_a_pod_that_waits_to_rejoin_is_neither_to_be_started_nor_forgotten():
    nodes = [ExaminedNode(node_id=3, address="node3:9400", answers=False)]
    answer = "an empty store waits to replace node 3: it is not yet known to be dead"
    cluster = ClusterFacts(has_quorum=True, nodes=nodes, refusals=[("node3:9400", answer)])
    [finding] = diagnose(GatheredFacts(now=NOW, cluster=cluster), DoctorThresholds())
    assert (finding.check, finding.command) == ("store-lost", "")
    assert answer in finding.advice
