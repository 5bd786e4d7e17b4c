"""Statements that do all there is to do with long values; no answer depends on where those lie.

``big(c)`` is a text that is long enough to leave its row.
"""

from pathlib import Path
from typing import Final

SCRIPT: Final = Path(__file__).with_name("long_values.sql").read_text("utf-8").splitlines()
