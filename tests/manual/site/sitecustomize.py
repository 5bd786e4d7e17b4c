"""Gives the commands of a page free ports in place of their default ones.

``tests.manual.reader`` puts this folder on ``PYTHONPATH``, so it holds for whichever ``nodedb``
the page runs, also for one that it has just installed.
"""

import os
import sys

if any(os.path.basename(argument) == "nodedb" for argument in sys.orig_argv[1:3]):
    from nodedb.cli import address

    _SQL, _HTTP = os.environ["MANUAL_SQL_PORT"], os.environ["MANUAL_HTTP_PORT"]
    vars(address).update(
        SQL_URL_DEFAULT=address.SQL_URL_DEFAULT.replace("6432", _SQL),
        HTTP_URL_DEFAULT=address.HTTP_URL_DEFAULT.replace("6480", _HTTP),
        SQL_PORT_DEFAULT=int(_SQL),
    )
