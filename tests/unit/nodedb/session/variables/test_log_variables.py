"""Variables about the log do what they say, or the manual says that they do nothing."""

from pathlib import Path

from nodedb.session.variables.settings import LOG_STATEMENT
from nodedb.session.variables.variable_table import VARIABLES

ROOT = Path(__file__).parents[5]


def test_every_variable_that_can_be_set_is_in_the_manual() -> None:
    working = (
        (ROOT / "docs/reference/settings.md").read_text().partition("# Statements in the log")[2]
    )
    idle = (
        (ROOT / "docs/reference/compatibility.md")
        .read_text()
        .partition("# Settings without effect")[2]
    )
    section = working + idle
    settable = [v[0] for v in VARIABLES if v[0].startswith("log_") and "user" in v[7]]
    assert len(settable) > 10
    assert [name for name in settable if f"`{name}`" not in section] == []


def test_the_values_of_log_statement() -> None:
    (values,) = (v[6] for v in VARIABLES if v[0] == "log_statement")
    assert tuple(values.split("/")) == LOG_STATEMENT
