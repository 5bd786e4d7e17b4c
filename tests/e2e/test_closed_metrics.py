"""``http_metrics_token`` closes ``/metrics``, which names databases and subscriptions."""

import urllib.error
import urllib.request
from pathlib import Path

from nodedb.cli.doctor.by_http import gather_by_http
from nodedb.runtime.clock import SystemClock
from tests.lib.cluster_process import http
from tests.lib.node_process import running

FLAGS = ("--http-metrics-token", "scraper-word", "--http-admin-token", "admin-word")


def get(url: str, token: str = "") -> tuple[int, str]:
    """Ask through a proxy, as it were: ``--insecure`` trusts the programs of this machine."""
    headers = {"X-Forwarded-For": "elsewhere"}
    headers |= {"Authorization": f"Bearer {token}"} if token else {}
    try:
        answer = urllib.request.urlopen(urllib.request.Request(url, None, headers), timeout=30)
    except urllib.error.HTTPError as error:
        answer = error
    with answer:
        return answer.status, answer.read().decode()


def check_closed(url: str) -> None:
    for path in ("/metrics", "/metrics?process=0", "/%6detrics"):
        for token in ("", "wrong"):
            status, text = get(url + path, token)
            assert (status, "http_metrics_token" in text) == (403, True), (path, token)
    assert get(f"{url}/metrics", "\xe9")[0] == 400
    for token in ("scraper-word", "admin-word"):
        assert "nodedb_connections" in get(f"{url}/metrics", token)[1]
    assert get(f"{url}/cluster/status", "scraper-word")[0] == 403
    assert get(f"{url}/health/live")[0] == 200


def test_only_the_scraper_and_administrators_read_metrics(serve, tmp_path: Path) -> None:
    with serve(tmp_path, *FLAGS) as server:
        for _ in range(3):
            check_closed(server.http_url)
            settings = server.connect().execute("TABLE nodedb_internal.node_settings").fetchall()
            assert "http_metrics_token" in str(settings)
            assert "scraper-word" not in str(settings)


def test_a_supervisor_asks_for_the_token_too(store: Path) -> None:
    def ask(_address: str | None, path: str) -> tuple[int, dict]:
        return http(node, path)

    with running(store, *FLAGS, "--processes", "2", insecure=False) as node:
        check_closed(node.http_url)
        assert 'process="1"' in get(f"{node.http_url}/metrics", "scraper-word")[1]
        facts = gather_by_http(ask, "here", SystemClock(), unseen := [])
        assert facts.nodes[0].answers
        assert any("http_metrics_token" in each for each in unseen)
