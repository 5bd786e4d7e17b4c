"""The modes of ``nodedb.strategies``, with which tests show that no strategy changes an answer.

Each mode is a member of the set of methods that a plan avoids, so plans are cached by mode.
"""

from typing import Final

SHORTCUTS: Final = "shortcuts"
"""Avoided in the mode ``plain``: every rewrite, cache and way of running that only saves work."""
WAITING: Final = "waiting"
"""Avoided in the mode ``eager``: a strategy begins at once, not after a time or above a size."""
POINT_PLANS: Final = "point plans"
"""Point plans, compiled plans and columnar copies. The operators' plan stays the same."""
