"""The extensions that a script uses without creating them.

shp2pgsql writes such scripts, and so does pg_dump for one table or schema.
"""

from __future__ import annotations

import re
from typing import Final, NamedTuple

_MISSING: Final = re.compile(
    r'(?:type "|function )(?:(?P<schema>[^."(]+)\.)?(?P<name>\w+)(?:(?:\[\])?"|\(.*) does not exist'
)
_NAMES: Final = {
    "postgis": r"geometry|geography|box[23]d|addgeometrycolumn|st_\w+",
    "citext": "citext",
    "hstore": "hstore",
    "ltree": "ltree|lquery",
    "vector": "vector|halfvec|sparsevec",
    "uuid-ossp": r"uuid_generate_v\w+",
}


class ImpliedExtension(NamedTuple):
    """An extension, and the schema in which the script expects it."""

    name: str
    schema: str


def implied_extension(message: str) -> ImpliedExtension | None:
    """Return the extension that has the type or function whose absence an error reports."""
    if found := _MISSING.fullmatch(message):
        for extension, names in _NAMES.items():
            if re.fullmatch(names, found["name"]):
                return ImpliedExtension(extension, found["schema"] or "public")
    return None
