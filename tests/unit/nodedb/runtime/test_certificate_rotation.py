"""An authority is replaced in steps; one that was interrupted anywhere is taken again."""

import datetime
from pathlib import Path

import pytest
from cryptography import x509

from nodedb.runtime.certificates import create_ca, create_client, create_node, list_certificates
from nodedb.runtime.certificates import rotation as rotation_module
from nodedb.runtime.certificates.rotation import find_rotation, take_step

NOW = datetime.datetime(2026, 5, 1, 12, tzinfo=datetime.UTC)
LATER = NOW + datetime.timedelta(days=2)


class Interrupted(Exception):
    """What a killed process would look like."""


@pytest.fixture
def places(tmp_path: Path) -> tuple[Path, list[Path]]:
    authority, node = tmp_path / "ca", tmp_path / "node"
    create_ca(authority, NOW, days=3650, overwrite=False)
    create_node(node, authority, ["n1", "10.0.0.1"], NOW, days=30, overwrite=False)
    create_client(authority, authority, "ada", NOW, days=20, overwrite=False)
    (node / "node.key").unlink()  # a copy of a node's directory needs no keys
    return authority, [node]


def problems(directory: Path) -> set[str]:
    return {each.problem for each in list_certificates(directory, LATER)} - {
        "",
        "node.key is missing",
    }


def test_renewed_certificates_are_the_old_ones_but_for_who_signed(
    places: tuple[Path, list[Path]],
) -> None:
    authority, nodes = places
    before = x509.load_pem_x509_certificate((nodes[0] / "node.crt").read_bytes())
    for step in (1, 2, 0):
        take_step(authority, nodes, LATER, days=3650)
        assert find_rotation(authority, nodes).done == step
        assert not problems(nodes[0]) | problems(authority)
    after = x509.load_pem_x509_certificate((nodes[0] / "node.crt").read_bytes())
    assert after.issuer != before.issuer
    assert (after.subject, after.public_key()) == (before.subject, before.public_key())
    assert after.not_valid_after_utc == LATER + datetime.timedelta(days=30)
    kinds = [x509.SubjectAlternativeName, x509.ExtendedKeyUsage, x509.KeyUsage]
    for kind in kinds:
        extensions = [each.extensions.get_extension_for_class(kind) for each in (before, after)]
        assert extensions[0] == extensions[1]


@pytest.mark.parametrize("step", [1, 2, 3])
@pytest.mark.parametrize("writes", range(5))
def test_an_interrupted_step_is_taken_again(
    places: tuple[Path, list[Path]], step: int, writes: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Killed before each of its writes; meanwhile every certificate stays trusted."""
    authority, nodes = places
    for _ in range(step - 1):
        take_step(authority, nodes, LATER, days=3650)
    left, write = [writes], rotation_module.write_file

    def interrupt(path: Path, data: bytes, mode: int) -> None:
        if not left[0]:
            raise Interrupted
        left[0] -= 1
        write(path, data, mode)

    with monkeypatch.context() as patched:
        patched.setattr(rotation_module, "write_file", interrupt)
        try:
            take_step(authority, nodes, LATER, days=3650)
        except Interrupted:
            assert not problems(nodes[0]) | problems(authority)
    while find_rotation(authority, nodes).done or authorities(nodes[0]) != authorities(authority):
        known = set(authorities(nodes[0]))
        take_step(authority, nodes, LATER, days=3650)
        leaf = x509.load_pem_x509_certificate((nodes[0] / "node.crt").read_bytes())
        assert leaf.issuer in {each.subject for each in known}, "others were told of it before"
    assert find_rotation(authority, nodes).done == 0
    assert not problems(nodes[0]) | problems(authority)
    assert authorities(nodes[0]) == authorities(authority)
    create_node(nodes[0], authority, ["n1"], LATER, days=1, overwrite=True)
    assert not problems(nodes[0])


def authorities(directory: Path) -> list[x509.Certificate]:
    return x509.load_pem_x509_certificates((directory / "ca.crt").read_bytes())


def test_one_that_was_replaced_at_once_is_ended_too(places: tuple[Path, list[Path]]) -> None:
    """``create-ca --overwrite`` leaves certificates of the old authority: they are signed first."""
    authority, nodes = places
    create_ca(authority, LATER, days=3650, overwrite=True)
    rotation = find_rotation(authority, nodes)
    assert (rotation.done, len(rotation.unsigned)) == (1, 2)
    for _ in ("what create-ca has not told the node", "sign"):
        take_step(authority, nodes, LATER, days=3650)
    assert find_rotation(authority, nodes).done == 2
    take_step(authority, nodes, LATER, days=3650)
    assert len(authorities(nodes[0])) == 1
    assert not problems(nodes[0]) | problems(authority)
