"""Ends the command with one sentence on an unsupported platform.

It does so as it is imported, because the imports that follow it in ``main`` would fail there.
"""

import sys

from nodedb.runtime.system.support import why_unsupported

if _sentence := why_unsupported():
    sys.exit(f"nodedb: {_sentence}")
