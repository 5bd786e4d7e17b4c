"""Where Debian's PostGIS is, and the answers that were recorded from it."""

from pathlib import Path

from tests.lib.repository import ROOT

CONTROL_FILE = Path("/usr/share/postgresql/15/extension/postgis.control")
SAMPLE = ROOT / "tests/smoke/postgis_calls.jsonl"
