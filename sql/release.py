"""The version of nodedb. It is written here and nowhere else.

It is in ``sql`` because ``version()`` needs it, and ``sql`` may not import ``nodedb``. The build
reads it from this file, and ``make version`` copies it into the files of ``deploy``.
"""

from typing import Final

RELEASE: Final = "0.7.0"
