"""Write sql/extensions/isn/range_table.py: the ranges by which PostgreSQL 15 places hyphens.

    python tools/gen_isn_table.py POSTGRESQL_SOURCE/contrib/isn

The agencies have given out more ranges since; with theirs, texts would differ from PostgreSQL's.
"""

import itertools
import re
import sys
import textwrap
from pathlib import Path

TARGET = Path(__file__).parent.parent / "sql/extensions/isn/range_table.py"
_HEAD = '''"""Ranges that GS1 and the ISBN and ISMN agencies have given out, as PostgreSQL 15 knows them.

Written by tools/gen_isn_table.py.
"""

from typing import Final
'''


def ranges(source: Path, array: str) -> list[tuple[str, str]]:
    """Return the first and the last number of each range of an array."""
    text = (source / f"{array.partition('_')[0]}.h").read_text()
    body = text.partition(f"*{array}[][2]")[2].partition("};")[0]
    return re.findall(r'\{"([\d-]+)", "([\d-]+)"\}', body)


def registrants(source: Path) -> list[str]:
    """Return each group, followed by the ranges of its registrants."""
    words = []
    for prefix, array in (("978", "ISBN_range"), ("979", "ISMN_range"), ("979", "ISBN_range_new")):
        parts = [(*first.split("-"), last.split("-")[1]) for first, last in ranges(source, array)]
        for group, members in itertools.groupby(parts, lambda part: part[0]):
            words += [f"{prefix}-{group}:", *(f"{first}-{last}" for _, first, last in members)]
    return words


def constant(name: str, words: list[str], meaning: str) -> str:
    """Return the source of a constant."""
    lines = textwrap.fill(" ".join(words), 100, break_on_hyphens=False)
    return f'\n{name}: Final = """\n{lines}\n"""\n"""{meaning}"""\n'


def main() -> None:
    """Write the file."""
    source = Path(sys.argv[1])
    prefixes = [f"{first}-{last}" for first, last in ranges(source, "EAN13_range")]
    TARGET.write_text(
        _HEAD
        + constant("PREFIXES", prefixes, "The first three digits that are in use.")
        + constant("REGISTRANTS", registrants(source), "Each group, then its publishers' numbers.")
    )


if __name__ == "__main__":
    main()
