"""A repository in an object store that works, is slow, breaks off, refuses or is gone."""

import itertools
import socket
from collections.abc import Iterator

import pytest

from nodedb.backup import s3_store
from nodedb.backup.backups import backup_ids
from nodedb.backup.errors import ObjectMissing, StoreFailed, StoreRefused
from nodedb.backup.keys import BackupSecret
from nodedb.backup.lease import reading
from nodedb.backup.pruning import Retention, prune
from nodedb.backup.repository import Repository, open_store
from nodedb.backup.taking import take_backup
from tests.lib.backup_source import CLUSTER, Notes, SendingCluster, random_rows, rows_in
from tests.lib.object_store import ENVIRONMENT, FaultyProxy, S3Server, running_s3

KEY = BackupSecret("key", bytes(32))
TABLES = {number: random_rows(30, seed=number) for number in range(1, 4)}


@pytest.fixture(scope="module")
def server() -> Iterator[S3Server]:
    with pytest.MonkeyPatch.context() as patch:
        for name, value in ENVIRONMENT.items():
            patch.setenv(name, value)
        patch.setattr(s3_store, "_PAUSE_SECONDS_FIRST", 0.001)
        with running_s3() as running:
            yield running


@pytest.fixture
def proxy(server: S3Server) -> Iterator[FaultyProxy]:
    with FaultyProxy(server.port) as running:
        yield running


@pytest.fixture
def location(server: S3Server, proxy: FaultyProxy) -> str:
    return f"s3://{server.new_bucket()}/a b/c?endpoint=http://127.0.0.1:{proxy.port}&attempts=3"


@pytest.mark.thorough
def test_objects_are_listed_page_by_page_and_below_the_prefix_only(location: str) -> None:
    store = open_store(location)
    open_store(location.replace("/c?", "/cc?")).put("log/0", b"a neighbour's")
    names = [f"log/{n}" for n in range(5)]
    for name in (*names, "log/", "other"):
        store.put(name, name.encode())
    store._client.meta.events.register(
        "provide-client-params.s3.ListObjectsV2", lambda params, **_: params.update(MaxKeys=2)
    )
    assert [(each.name, each.size) for each in store.list("log/")] == [(n, 5) for n in names]
    assert [each.name for each in store.list("", "log/1")] == [*names[2:], "other"]
    store.put("other", b"second", if_absent=True)
    assert store.get("other") == b"other"
    store.delete("other")
    with pytest.raises(ObjectMissing, match="/a b/c/other is missing"):
        store.get("other")


def test_a_store_without_conditions_will_do(location: str, proxy: FaultyProxy) -> None:
    store = open_store(location)
    for data in (b"first", b"second"):
        faults = iter(["old"])
        proxy.rule = lambda method, path, faults=faults: next(faults, "")
        store.put("name", data, if_absent=True)
    assert store.get("name") == b"first"


@pytest.mark.thorough
def test_every_request_may_fail_at_first(location: str, proxy: FaultyProxy) -> None:
    faults = itertools.cycle(["drop", "lose", "busy", "cut"])
    proxy.rule = lambda *request: next(faults) if proxy.requests.count(request) % 2 else ""
    repository = Repository.open_or_create(location, KEY, CLUSTER)
    take_backup(repository, SendingCluster({1: [b"old"]}))
    summary = take_backup(repository, SendingCluster(TABLES))
    assert prune(repository, Retention()).kept == [summary.id]
    assert rows_in(repository, summary) == TABLES


@pytest.mark.thorough
@pytest.mark.sample(2)
@pytest.mark.parametrize(
    ("fault", "reason"),
    [
        ("hang", "does not answer in time"),
        ("trickle", "does not answer in time"),
        ("cut", "broke off its answer"),
        ("drop", "broke off its answer"),
        ("busy", r"busy \(SlowDown\)"),
    ],
)
def test_attempts_are_bounded_and_the_object_is_named(
    location: str, proxy: FaultyProxy, fault: str, reason: str
) -> None:
    open_store(location).put("pieces/x", bytes(2000))
    proxy.rule = lambda method, path: fault
    is_slow = "in time" in reason
    with pytest.raises(
        StoreFailed, match=f"cannot read s3://.*/pieces/x in 3 attempts: .*{reason}"
    ):
        open_store(location + "&timeout=0.1" * is_slow).get("pieces/x")
    assert is_slow or len(proxy.requests) == 1 + 3


@pytest.mark.thorough
@pytest.mark.parametrize(
    "part",
    ["pieces/", *(pytest.param(p, marks=pytest.mark.slow) for p in ("manifests/", "backups/"))],
)
def test_a_store_that_goes_amid_a_backup_leaves_none_and_harms_none(
    location: str, proxy: FaultyProxy, part: str
) -> None:
    repository = Repository.open_or_create(location, KEY, CLUSTER)
    first = take_backup(repository, SendingCluster({1: TABLES[1]}))

    def go(method: str, path: str) -> str:
        if method == "PUT" and part in path:
            proxy.rule = lambda method, path: "drop"
            return "drop"
        return ""

    proxy.rule = go
    with pytest.raises(StoreFailed, match=f"cannot write s3://.*/{part}.* in 3 attempts"):
        take_backup(repository, SendingCluster(TABLES))
    proxy.rule = lambda method, path: ""
    assert backup_ids(repository) == [first.id]
    assert rows_in(repository, first) == {1: TABLES[1]}
    assert rows_in(repository, take_backup(repository, SendingCluster(TABLES))) == TABLES


def test_who_may_only_read_can_restore(location: str, proxy: FaultyProxy) -> None:
    repository = Repository.open_or_create(location, KEY, CLUSTER)
    summary = take_backup(repository, SendingCluster(TABLES))
    proxy.rule = lambda method, path: "" if method == "GET" else "refuse"
    progress = Notes()
    with reading(repository, summary.id, "restore", progress):
        assert rows_in(repository, summary) == TABLES
    assert "nothing keeps this backup from being pruned" in progress.notes[0]
    proxy.requests.clear()
    with pytest.raises(StoreRefused, match=r"cannot write .*\(AccessDenied\)"):
        repository.put("name", b"")
    assert len(proxy.requests) == 1


@pytest.mark.thorough
def test_what_is_no_store(location: str, proxy: FaultyProxy, monkeypatch) -> None:
    with pytest.raises(StoreFailed, match="NoSuchBucket"):
        Repository.open_or_create(location.replace("bucket-", "none-"), KEY, CLUSTER)
    proxy.rule = lambda method, path: "page"
    with pytest.raises(StoreFailed, match="does not speak S3"):
        list(open_store(location).list("backups/"))
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        monkeypatch.setenv("AWS_ENDPOINT_URL", f"http://127.0.0.1:{closed.getsockname()[1]}")
        with pytest.raises(StoreFailed, match=r"6 attempts: http://127\S+ cannot be reached"):
            Repository.open("s3://bucket", KEY)
    with pytest.raises(StoreFailed, match=r"cannot use .*profile \(none\)"):
        open_store(location + "&profile=none")
    monkeypatch.delenv("AWS_ACCESS_KEY_ID")
    with pytest.raises(StoreRefused, match="no credentials: set AWS_ACCESS_KEY_ID"):
        Repository.open(location, KEY)


@pytest.mark.parametrize("fault", ["throttled", "key throttled", "request quota"])
def test_throttling_is_retried_whatever_its_status(
    location: str, proxy: FaultyProxy, fault: str
) -> None:
    proxy.rule = lambda *_: fault if len(proxy.requests) % 3 else ""
    store = open_store(location)
    store.put("name", b"data")
    assert store.get("name") == b"data"


def test_a_listing_without_tokens_is_whole_or_fails(location: str, proxy: FaultyProxy) -> None:
    store = open_store(location)
    for name in "abc":
        store.put(name, b"")
    store._client.meta.events.register(
        "provide-client-params.s3.ListObjectsV2", lambda params, **_: params.update(MaxKeys=2)
    )
    tokenless = "without NextContinuationToken"
    proxy.rule = lambda *_: tokenless
    assert [each.name for each in store.list("")] == ["a", "b", "c"]
    for reason, rule in {
        "does not say where it goes on": lambda *_: f"{tokenless}|Contents",
        "without its name, size or time": lambda *_: "without LastModified",
        "repeats a page": lambda _, path: "restart" if "start-after" in path else tokenless,
    }.items():
        proxy.rule = rule
        with pytest.raises(StoreFailed, match=f"cannot list .* in 3 attempts: .*{reason}"):
            list(store.list(""))
