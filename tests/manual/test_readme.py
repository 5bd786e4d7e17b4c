"""The README's session in ``nodedb demo``, which needs a terminal, and its headline figures."""

import os
import re
from pathlib import Path

import pytest

from tests.e2e.test_cli_demo import DemoProcess
from tests.manual.page import blocks_of, text_of
from tests.manual.reader import fits

PROMPT = "nodedb=> "


def test_the_demo_survives_a_kill(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    (session,) = (block.text for block in blocks_of("README.md") if block.kind == "psql")
    assert r"\demo kill" in session
    monkeypatch.setenv("HOME", str(tmp_path))  # The shell keeps its history there.
    terminal = os.openpty()
    demo = DemoProcess(terminal=terminal)
    try:
        demo.wait_for("to quit")
        for step in session.split(PROMPT)[1:]:
            typed, *shown = step.splitlines()
            # The shell echoes what is typed, so "CREATE TABLE" is an answer only if the line ends.
            demo.type(typed, f"{shown[-1]}\n".partition("...")[0])
            assert fits("\n".join(["...", *shown, "..."]), demo.text), demo.text
    finally:
        demo.close()
        for descriptor in terminal:
            os.close(descriptor)


def test_the_headline_figures_are_those_of_the_page_on_performance() -> None:
    """A figure that the README marks as of a compiled wheel is marked so there too."""
    section = text_of("README.md").split("\n## Figures\n")[1].split("\n## ")[0]
    figure = re.compile(r"\d+\.\d+|\d+ ms")
    measured = re.findall(r"^\|.*", text_of("docs/reference/performance.md"), re.M)
    headlines = [row for row in re.findall(r"^\|.*", section, re.M) if figure.search(row)]
    assert headlines
    for headline in headlines:
        alike = [row for row in measured if ("†" in row) == ("†" in headline)]
        figures = set(figure.findall(headline))
        assert any(figures <= set(figure.findall(row)) for row in alike), headline
