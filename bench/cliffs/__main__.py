"""Compares answers and rows read with PostgreSQL 18: ``python -m bench.cliffs``.

A cliff is a statement that reads more than ten times PostgreSQL's rows, and more than 500, or that
times out. The exit status is 1 if an answer is wrong, if more than 1 % of the statements are
cliffs, or if a known case reads 500 rows or more.
"""

import argparse
import random
import re
import sys
from collections.abc import Iterator, Sequence

from bench.cliffs import hiding, nesting, report, tables
from bench.cliffs.clients import Client, NodeClient, PostgresClient
from bench.cliffs.comparison import Comparison
from bench.cliffs.sides import running_nodes, running_postgres
from bench.cliffs.statements import Statement, all_statements
from bench.servers import Server, Unavailable


def _parser() -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(prog="bench.cliffs", description=__doc__)
    add = parser.add_argument
    add("--nodes", type=int, choices=(1, 3), default=1, help="one node, or a default cluster")
    add("--only", default="", metavar="REGEX", help="statements whose names match, as ^known")
    add("--sample", type=int, metavar="COUNT", help="so many statements, drawn at random")
    add("--seed", type=int, default=random.randrange(1 << 32), help="for --sample and --hidden")
    add("--plans", action="store_true", help="print both plans of each cliff")
    add("--verbose", action="store_true", help="print the rows read of every statement")
    add("--timeout", type=float, default=10, metavar="SECONDS", help="of a statement")
    mode = parser.add_mutually_exclusive_group().add_argument
    mode("--hidden", nargs="*", choices=hiding.DISGUISES, help="in these disguises, or in all")
    mode("--nesting", action="store_true", help="time the planning of nested views and EXISTS")
    return parser


def _chosen_statements(options: argparse.Namespace) -> list[Statement]:
    chosen = [each for each in all_statements() if re.search(options.only, each.name)]
    if options.sample is not None or options.hidden is not None:
        print(f"seed {options.seed}", flush=True)
    if options.sample is not None and options.sample < len(chosen):
        chosen = random.Random(options.seed).sample(chosen, options.sample)
    if options.hidden is None:
        return chosen
    disguises = options.hidden or hiding.DISGUISES
    hidden = (
        hiding.hide(each, disguise, options.seed) for each in chosen for disguise in disguises
    )
    return list(filter(None, hidden))


def _comparisons(
    statements: Sequence[Statement], node: Client, postgres: Client, options: argparse.Namespace
) -> Iterator[Comparison]:
    """Run the statements, and print each finding. Disguises that PostgreSQL refuses are skipped."""
    for statement in statements:
        expected = postgres.ask(statement)
        if isinstance(expected.answer, str):
            if not statement.disguise:
                raise RuntimeError(f"PostgreSQL answers {expected.answer} to\n{statement}")
            print(f"left out {statement.title}: PostgreSQL answers {expected.answer}")
            continue
        comparison = Comparison(statement, node.ask(statement), expected)
        if comparison.is_wrong:
            report.print_wrong_answer(comparison)
        if comparison.is_cliff or comparison.is_open_case:
            print(f"CLIFF {comparison}", flush=True)
            if options.plans:
                report.print_plans(comparison, node, postgres)
        elif options.verbose:
            print(f"      {comparison}")
        yield comparison


def _find_cliffs(node: Server, postgres: Server, options: argparse.Namespace) -> list[str]:
    """Compare the servers, and return the targets that have been missed."""
    statements = _chosen_statements(options)
    with node.connect() as ours, postgres.connect() as theirs:
        for connection in (ours, theirs):
            tables.fill(connection)
            for text in () if options.hidden is None else hiding.definitions():
                connection.execute(text.encode())
        clients = NodeClient(ours, options.timeout), PostgresClient(theirs, options.timeout)
        for client in clients:
            client.check_counting()
        comparisons = list(_comparisons(statements, *clients, options))
    if not comparisons:
        return ["no statement was compared"]
    report.print_shares(comparisons)
    return report.failures(comparisons)


def main(arguments: Sequence[str] | None = None) -> int:
    """Run the benchmark, and return the exit status."""
    options = _parser().parse_args(arguments)
    try:
        with running_postgres() as postgres, running_nodes(options.nodes) as nodes:
            if options.nesting:
                missed = nesting.measure(nodes, postgres, options.timeout)
            else:
                missed = _find_cliffs(nodes[0], postgres, options)
    except Unavailable as error:
        print(error, file=sys.stderr)
        return 2
    for target in missed:
        print(f"MISSED: {target}")
    return 1 if missed else 0


if __name__ == "__main__":
    sys.exit(main())
