"""Prints what was found, and says whether the run has passed."""

from collections import defaultdict
from collections.abc import Sequence
from itertools import zip_longest
from textwrap import indent
from typing import Final

from bench.cliffs.clients import Client
from bench.cliffs.comparison import ROWS_FREE, Comparison

CLIFFS_PERCENT_MAX: Final = 1


def print_wrong_answer(comparison: Comparison) -> None:
    """Print the statement, and the first row in which the answers differ."""
    got, expected = (
        [f"SQLSTATE {answer}"] if isinstance(answer, str) else answer
        for answer in (comparison.node.answer, comparison.postgres.answer)
    )
    ours, theirs = next(pair for pair in zip_longest(got, expected) if pair[0] != pair[1])
    print(f"WRONG {comparison.statement.title}\n  {comparison.statement.text}")
    print(f"  nodedb:     {ours}\n  PostgreSQL: {theirs}", flush=True)


def print_plans(comparison: Comparison, node: Client, postgres: Client) -> None:
    """Print the statement, and the plans of both servers."""
    print(indent(comparison.statement.text, "  "))
    for name, client in (("nodedb", node), ("PostgreSQL", postgres)):
        print(f"  {name}:\n{indent(client.plan(comparison.statement), '    ')}")
    print(flush=True)


def print_shares(comparisons: Sequence[Comparison]) -> None:
    """Print a line for each disguise, or for each source if there are none, and one for all."""
    groups: defaultdict[str, list[Comparison]] = defaultdict(list)
    for each in comparisons:
        groups[each.statement.disguise or each.statement.source].append(each)
    print(f"\n{'':16}{'statements':>11}{'selective':>11}{'cliffs':>15}{'wrong answers':>15}")
    for name, group in (*groups.items(), ("all", comparisons)):
        selective = sum(each.postgres.rows_read <= ROWS_FREE for each in group)
        cliffs = _share(sum(each.is_cliff for each in group), len(group))
        wrong = _share(sum(each.is_wrong for each in group), len(group))
        print(f"{name:16}{len(group):11}{selective:11}{cliffs:>15}{wrong:>15}")
    print(f"A statement is selective if PostgreSQL reads at most {ROWS_FREE} rows for it.")


def failures(comparisons: Sequence[Comparison]) -> list[str]:
    """Return the targets that have been missed."""
    found = []
    if wrong := sum(each.is_wrong for each in comparisons):
        found.append(f"{wrong} answers are wrong")
    if 100 * sum(each.is_cliff for each in comparisons) > CLIFFS_PERCENT_MAX * len(comparisons):
        found.append(f"more than {CLIFFS_PERCENT_MAX} % of the statements are cliffs")
    if still_open := sum(each.is_open_case for each in comparisons):
        found.append(f"{still_open} known cases read {ROWS_FREE} rows or more")
    return found


def _share(count: int, total: int) -> str:
    return f"{count} {100 * count / total:5.1f} %"
