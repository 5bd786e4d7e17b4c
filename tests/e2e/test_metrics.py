"""``/metrics`` follows Prometheus' rules, and pages, alerts and dashboard follow ``/metrics``."""

import re
import shutil
import subprocess

import pytest

from tools import make_dashboard
from tools.make_metrics import PAGE, families, page, rules, scrape


@pytest.fixture(scope="module")
def exposition() -> str:
    return scrape()


@pytest.mark.skipif(shutil.which("promtool") is None, reason="promtool is not installed")
def test_promtool_has_nothing_to_say(exposition: str) -> None:
    command = ["promtool", "check", "metrics"]
    done = subprocess.run(command, input=exposition, capture_output=True, text=True, check=False)
    assert (done.returncode, done.stdout + done.stderr) == (0, "")


def test_the_page_is_current(exposition: str) -> None:
    assert PAGE.read_text(encoding="utf-8") == page(exposition), "run: python tools/make_metrics.py"


def test_alerts_and_dashboard_ask_for_what_there_is(exposition: str) -> None:
    """Every metric and label in them is one that a node has."""
    written = make_dashboard.TARGET.read_text(encoding="utf-8")
    assert written == make_dashboard.text(), "run: python tools/make_dashboard.py"
    panels = make_dashboard.dashboard()["panels"]
    texts = [f"{rule['expr']} {rule['annotations']['summary']}" for rule in rules()]
    texts += [f"{t['expr']} {t['legendFormat']}" for panel in panels for t in panel["targets"]]
    known = families(exposition)
    for text in texts:
        names = re.findall(r"\b((?:nodedb|process)_\w+?)(?:_bucket)?\b", text)
        assert names or text.startswith("up{"), text
        assert set(names) <= known.keys(), text
        labels = {n for found in re.findall(r"by \(([^)]*)\)", text) for n in found.split(", ")}
        labels |= set(re.findall(r'(\w+)(?:=|!=|=~)"', text))
        labels |= set(re.findall(r"(?:\$labels\.|\{\{)(\w+)", text))
        for name in names:
            assert labels <= {"instance", "job", "le", "process", *known[name].labels}, text
        for label, value in re.findall(r'(\w+)!?="(\w+)"', text):
            assert label == "job" or f'{label}="{value}"' in exposition, text
