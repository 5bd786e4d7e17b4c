"""The preStop hook and the Jobs, while a mock API server is busy, refuses or sends nonsense."""

import contextlib
import socket
import subprocess
import time
from pathlib import Path
from typing import Any
from unittest import mock

import pytest

from nodedb.cli.failure import CommandFailed
from nodedb.cli.kubernetes.__main__ import run
from tests.deploy.api_server import serving

THREE, FIVE = ({"spec": {"replicas": size}} for size in (3, 5))
GARBLED = 200


class Answers(list):
    """One answer for each request, and then 404."""

    def get(self, _path: str) -> Any:
        return self.pop(0) if self else None


@pytest.fixture(autouse=True)
def _without_pauses(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(time, "sleep", lambda _: None)


def stop_pod(store: Path, ordinal: int, answers: list, *, others_run: bool) -> tuple[int, int]:
    """Run the hook, and count its requests and its attempts to shrink, which never end."""
    (store / "membership").mkdir()
    (store / "membership/topology.json").touch()
    left, command = Answers(answers), contextlib.nullcontext(mock.Mock(poll=lambda: None))
    with (
        serving(store, left) as api,
        socket.socket() as first_pod,
        mock.patch.object(subprocess, "Popen", return_value=command) as shrink,
    ):
        first_pod.bind(("127.0.0.1", 0))
        if others_run:
            first_pod.listen(100)
        environment = {
            "POD_NAME": f"nodedb-{ordinal}",
            "NODEDB_STORE": str(store),
            "FIRST_PODS": f"127.0.0.1:{first_pod.getsockname()[1]}",
        }
        run(api, ["leave"], environment)
    return len(answers) - len(left), shrink.call_count


@pytest.mark.parametrize("failure", [429, 503, 401, 403, GARBLED, {}], ids=str)
def test_a_surplus_pod_outlasts_failures_before_and_amid_its_decommission(
    tmp_path: Path, failure: Any
) -> None:
    answers = [*[failure] * 11, THREE, *[failure] * 6, FIVE]
    assert stop_pod(tmp_path, 4, answers, others_run=True) == (len(answers), 1)


def test_single_refusals_are_no_uninstall(tmp_path: Path) -> None:
    answers = [*[401, 429] * 6, THREE, 401, FIVE]
    assert stop_pod(tmp_path, 3, answers, others_run=False) == (len(answers), 1)


@pytest.mark.parametrize(
    ("ordinal", "failure", "requests"),
    [(0, 429, 0), (2, 401, 5), (4, 401, 5), (4, 403, 5), (4, 404, 1), (4, GARBLED, 5)],
)
def test_an_uninstall_ends_soon_and_decommissions_nothing(
    tmp_path: Path, ordinal: int, failure: int, requests: int
) -> None:
    assert stop_pod(tmp_path, ordinal, [failure] * 20, others_run=ordinal < 3) == (requests, 0)


def test_a_first_pod_restarts_without_the_api_and_says_so(tmp_path: Path) -> None:
    with pytest.raises(CommandFailed, match="assuming a restart"):
        stop_pod(tmp_path, 2, [GARBLED] * 20, others_run=True)


def test_other_requests_are_repeated_within_a_bound(tmp_path: Path) -> None:
    with serving(tmp_path, Answers([429, 401, GARBLED, THREE, 409, *[500] * 20])) as api:
        assert api.get("/") == THREE
        for status in ("409", "500"):
            with pytest.raises(OSError, match=status):
                api.get("/")
