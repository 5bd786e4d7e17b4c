"""``cluster.features`` is the only list of what waits for a cluster version.

Other code asks a named feature. It compares versions only where versions are its very subject.
"""

import ast
import re
from collections.abc import Iterator

import pytest

from cluster import features
from cluster.transport.config import WIRE_VERSION
from tests.lib.repository import python_files, text_of

LIST = "cluster/features.py"
FEATURES = {name: each for name, each in vars(features).items() if type(each) is features.Feature}
VERSION = re.compile(r"(?i)(cluster|wire)_version(_m(in|ax))?(\(\))?$|^features?\.(\w+\.)?version$")
ABOUT_VERSIONS = {
    # Two nodes agree on a wire version, or find that they cannot.
    "cluster/membership/admission.py": [
        "request.wire_version < oldest",
        "request.wire_version_min > WIRE_VERSION",
    ],
    "cluster/transport/config.py": [
        "1 <= self.wire_version_min <= self.wire_version_max <= WIRE_VERSION"
    ],
    "cluster/transport/frame.py": ["1 <= head[0] <= WIRE_VERSION"],
    "cluster/metadata/topology.py": ["command.wire_version < version"],
    "nodedb/derived/checks/replicas.py": ["request.wire_version != WIRE_VERSION"],
    "nodedb/server/member/membership/change_over.py": [
        "peer.wire_version < WIRE_VERSION",
        "peer.wire_version >= WIRE_VERSION",
        "peer.wire_version >= cluster.cluster_version",
    ],
    "nodedb/server/node/older_peers.py": ["peer.wire_version != features.LAST_RELEASE.version"],
    "nodedb/server/member/member.py": ["cluster.cluster_version != self._admitted_at"],
    # The operator raises the cluster version, and is told of it.
    "cluster/metadata/state.py": [
        "command.from_version != data.cluster_version",
        "node.wire_version < wanted",
        "wanted <= data.cluster_version",
        "wanted == data.cluster_version",
    ],
    "nodedb/session/statements/admin/cluster_settings.py": ["0 < int(text) <= WIRE_VERSION"],
    "nodedb/server/monitoring/event_recorder.py": [
        "cluster.cluster_version != self._cluster_version"
    ],
    "nodedb/cli/doctor/checks/members.py": ["known > cluster.cluster_version > 0"],
    # A backup of a later release is refused.
    "nodedb/backup/catalog/versions.py": ["version > WIRE_VERSION"],
    # Raft's messages have a format number of their own, under the same name.
    "cluster/raft/message.py": ["data[0] != WIRE_VERSION"],
}
"""Comparisons that concern no particular feature."""


def _is_version(node: ast.expr, aliases: set[str]) -> bool:
    match node:
        case ast.Name(id=name) if name in aliases:
            return True
        case ast.BoolOp(values=parts) | ast.Call(func=ast.Name(id="min" | "max"), args=parts):
            return any(_is_version(part, aliases) for part in parts)
        case ast.IfExp(body=one, orelse=other) | ast.BinOp(left=one, right=other):
            return _is_version(one, aliases) or _is_version(other, aliases)
        case ast.NamedExpr(value=inner) | ast.GeneratorExp(elt=inner):
            return _is_version(inner, aliases)
    return bool(VERSION.search(ast.unparse(node)))


def comparisons(scope: ast.AST, aliases: set[str]) -> Iterator[str]:
    """Yield the comparisons of versions, also through a local variable, and unlisted features."""
    for node in ast.iter_child_nodes(scope):
        match node:
            case ast.Assign(targets=[ast.Name(id=name)], value=value) if _is_version(
                value, aliases
            ):
                aliases.add(name)
            case ast.Compare(ops=[ast.Is() | ast.IsNot()]):
                pass
            case ast.Compare(left=left, comparators=others):
                if any(_is_version(each, aliases) for each in (left, *others)):
                    yield ast.unparse(node)
            case ast.Call(func=ast.Name(id="Feature") | ast.Attribute(attr="Feature")):
                yield ast.unparse(node)
            case ast.Call(func=ast.Attribute(attr="everything_up_to"), args=[ast.Constant()]):
                yield ast.unparse(node)
        is_function = isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef)
        yield from comparisons(node, set(aliases) if is_function else aliases)


@pytest.mark.parametrize(
    "source",
    [
        "x = cluster.cluster_version >= 22",
        "x = not 0 < manager.cluster_version() < NEW_VERSION",
        "x = (node.wire_version or 0) > 14",
        "x = cluster.cluster_version in range(9, 16)",
        "x = min(node.wire_version for node in nodes) >= 12",
        "def f():\n found = manager.cluster_version()\n return found >= 22",
        "x = mine >= features.PAST_READERS.version",
        "x = has_feature(node, features.Feature(22))",
        "x = has_feature(node, features.everything_up_to(22))",
    ],
)
def test_each_way_to_compare_is_recognized(source: str) -> None:
    assert len(list(comparisons(ast.parse(source), set()))) == 1


def _sources() -> Iterator[tuple[str, str]]:
    for name in python_files("nodedb", "sql", "cluster"):
        text = text_of(name)
        if name != LIST and re.search(r"(?i)(cluster|wire)_version|feature", text):
            yield name, text


def test_no_other_file_compares_versions() -> None:
    found = {name: sorted(comparisons(ast.parse(text), set())) for name, text in _sources()}
    comparing = {name: each for name, each in found.items() if each}
    assert comparing == ABOUT_VERSIONS, f"add a feature to {LIST}, and ask that"


def test_every_feature_is_asked_for() -> None:
    asked = {
        name for _, text in _sources() for name in re.findall(r"features\.([A-Z_0-9]+)\b", text)
    }
    assert asked == set(FEATURES)


def test_every_feature_has_a_sentence() -> None:
    assert re.findall(r'^(\w+): Final = .*\n"""[A-Z].*\."""$', text_of(LIST), re.M) == [*FEATURES]


def test_the_list_is_in_order_and_has_every_version_since_the_last_release() -> None:
    versions = [each.version for each in FEATURES.values()]
    assert versions == sorted(versions)
    assert set(versions) >= set(range(features.LAST_RELEASE.version, WIRE_VERSION + 1))


def test_the_last_release_is_the_newest_with_a_commit() -> None:
    page = text_of("docs/reference/releases.md")
    release, version = re.findall(r"^\| ([\d.]+) \| [0-9a-f]{7,} \| (\d+) \|", page, re.M)[0]
    assert (features.LAST_RELEASE.release, features.LAST_RELEASE.version) == (release, int(version))


def test_every_feature_names_the_first_release_that_has_it() -> None:
    page = text_of("docs/reference/releases.md")
    rows = re.findall(r"^\| (\d+\.\d+\.\d+) \| [^|]+ \| (\d+) \|", page, re.M)
    releases = sorted((int(version), release) for release, version in rows)
    for name, feature in FEATURES.items():
        having = [release for version, release in releases if version >= feature.version]
        # The page has no row yet for a release that is still to come.
        assert feature.release == having[0] if having else feature.release, name


def test_the_list_imports_nothing_of_the_product() -> None:
    """Otherwise ``sql`` would depend on more of ``cluster`` than this file."""
    assert not re.search(r"^\s*(from|import) (nodedb|sql|cluster|\.)", text_of(LIST), re.M)
