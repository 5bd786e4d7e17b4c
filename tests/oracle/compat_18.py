"""The text of ``docs/reference/compatibility_18.md``, which ``compat.py`` writes."""

from collections import defaultdict

from regression_table import REGRESSION_18
from statements import HERE, addition_files, corpus_files, read_statements

from sql.versions import Change

PAGE = HERE.parents[1] / "docs/reference/compatibility_18.md"

_TEXT = """\
# Compatibility with PostgreSQL 18

[PostgreSQL 15 and 18](postgres_18.md) says how to choose a version. `tests/oracle/compat.py` writes this page.

## What the version decides

| subject | under 15 | under 18 |
| --- | --- | --- |
{changes}
{regression}
## The corpus

In sessions that speak PostgreSQL 18, the {shared:,} statements of [the corpus](compatibility.md) are compared with the answers of PostgreSQL 18.
Besides the differences listed there, {shared_differing} differ. Another {added:,} statements, in `tests/oracle/corpus/since_16`, use
what 16 to 18 added or changed, and {added_differing} of them differ.

| reason | statements | in |
| --- | --- | --- |
{differences}

## Errors of 15 that are gone

PostgreSQL 15 refuses these {accepted_count} statements of the corpus. Under both versions, nodedb answers them as 18 does.

| statement | in |
| --- | --- |
{accepted}
"""


def render_page(cell):
    """Return the page's text; ``cell`` shortens a statement to one line."""
    shared, added = (
        [each for path in paths for each in read_statements(path)]
        for paths in (corpus_files(), addition_files())
    )
    shared_differing = [each for each in shared if each.differs_under_18]
    added_differing = [each for each in added if each.mark(18)]
    files_by_reason = defaultdict(list)
    for each in shared_differing + added_differing:
        files_by_reason[each.mark(18)].append(each.file)
    accepted = [each for each in shared if each.is_as_18]
    return _TEXT.format(
        changes="\n".join(f"| {' | '.join(change.value)} |" for change in Change),
        regression=REGRESSION_18,
        shared=len(shared),
        shared_differing=len(shared_differing),
        added=len(added),
        added_differing=len(added_differing),
        differences="\n".join(
            f"| {reason} | {len(files)} | {', '.join(dict.fromkeys(files))} |"
            for reason, files in files_by_reason.items()
        ),
        accepted_count=len(accepted),
        accepted="\n".join(f"| `{cell(each.sql)}` | {each.file} |" for each in accepted),
    )
