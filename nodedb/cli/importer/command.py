"""``nodedb import``: makes a new database from a dump or a live database of another system."""

from __future__ import annotations

import argparse
import codecs
import contextlib
import functools
import getpass
import signal
import sys
from typing import TYPE_CHECKING, Any, Final

from nodedb.cli.address import SQL_URL_DEFAULT, BadUrl, add_url, parse_sql_url, url_of
from nodedb.cli.importer.follow.options import add_move_options, check_move_options
from nodedb.cli.importer.table_options import add_table_options, table_options
from nodedb.cli.visible import visible
from nodedb.runtime.clock import SystemClock

if TYPE_CHECKING:
    from nodedb.cli.address import SqlTarget
    from nodedb.cli.importer.findings import SourcePlace, TypeOption
    from nodedb.cli.importer.follow.first_copy import FirstCopy
    from nodedb.cli.importer.staging import StagingDatabase

JOBS_MAX: Final = 64
_INCOMPLETE: Final = 3
_INTERRUPTED: Final = 130
_NUL_REPLACEMENTS: Final = {"space": b" ", "remove": b""}
_DESCRIPTION: Final = (
    "Make a new database from a dump or a live database of PostgreSQL, MySQL, MariaDB or SQLite, "
    "from a dump of CockroachDB, or from CSV, JSON, Parquet and Excel files. "
    "It appears at once when it is whole, or not at all. What was "
    "not taken as it was is listed with its line: 'changed' is there in another form; 'left out' "
    "is a view, routine, trigger, index, default or grant; 'refused' is a row, table, constraint "
    "or unknown statement, and stops the import."
)
_EPILOG: Final = (
    "Exit status: 0 all was taken; 3 imported without what is listed; 1 nothing was imported; "
    "2 bad arguments; 130 interrupted. A source's password may be in PGPASSWORD or MYSQL_PWD; "
    "mysql:// takes ?socket=PATH and ?ssl-ca=FILE. PostgreSQL's archives need pg_restore, its "
    "servers pg_dump; their lines are those of the script that these write. SQLite's dumps, and "
    "archives that are compressed or piped, need space in TMPDIR."
)


def add_parser(commands: Any) -> None:
    """Add ``import``."""
    parser = commands.add_parser(
        "import",
        help="make a database from a dump or a server of another system",
        description=_DESCRIPTION,
        epilog=_EPILOG,
    )
    add = parser.add_argument
    add(
        "sources",
        nargs="+",
        metavar="SOURCE",
        help="a dump (also gzip, bzip2, xz, zstd, lz4), an archive of pg_dump, a file of SQLite, "
        "a CSV, JSON, Parquet or Excel file, "
        "several files, a folder, a zip or tar archive, - for standard input, "
        "or postgresql://... or mysql://USER@HOST:PORT/DATABASE",
    )
    add_url(parser, what="postgresql://... of a node, or of several to load through all")
    add("--database", metavar="NAME", help="the new database (default: as the source is named)")
    add(
        "--from",
        dest="kind",
        choices=("postgresql", "mysql", "sqlite", "cockroachdb", "csv"),
        help="the dump's dialect (default: told from its beginning)",
    )
    add("--jobs", type=_jobs, default=4, metavar="N", help="connections that load (default: 4)")
    add("--dry-run", action="store_true", help="do and list everything, then drop the result")
    policy = parser.add_mutually_exclusive_group().add_argument
    policy("--keep-going", action="store_true", help="go on without what is refused")
    policy("--strict", action="store_true", help="stop at what would be left out, too")
    add("--report", metavar="FILE", help="write the whole list, with refused rows, as JSON lines")
    add(
        "--type",
        type=_type_choice,
        action="append",
        default=[],
        metavar="WHAT=TYPE",
        help="another type for TABLE.COLUMN or for a type of the source, as 'tinyint(1)=smallint'; "
        "not for PostgreSQL",
    )
    add(
        "--widen-types",
        action="store_true",
        help="where values of MySQL do not fit, read the source again with types that keep them, "
        "such as bytea for a text column with NUL bytes",
    )
    add(
        "--case-sensitive",
        action="store_true",
        help="varchar and text in place of citext, where the source ignores case",
    )
    add(
        "--numeric-dates",
        choices=("seconds", "milliseconds", "julian"),
        help="what numbers in SQLite's date columns are (default: they stay numbers)",
    )
    add("--encoding", type=_encoding, metavar="NAME", help="the dump's, whatever it says itself")
    add(
        "--nul-bytes",
        choices=_NUL_REPLACEMENTS,
        help="what becomes of NUL bytes in texts (default: their rows are refused)",
    )
    add(
        "--assume-complete",
        action="store_true",
        help="accept a dump that lacks its end mark or its last semicolon",
    )
    add("--only-database", metavar="NAME", help="one of the databases in a dump of MySQL")
    add("--no-owner", action="store_true", help="skip PostgreSQL's owners and grants")
    add("--quiet", action="store_true", help="show no progress")
    add_table_options(parser)
    add_move_options(parser)


def _jobs(text: str) -> int:
    if not text.isdecimal() or not 1 <= int(text) <= JOBS_MAX:
        raise argparse.ArgumentTypeError(f"expected a number from 1 to {JOBS_MAX}")
    return int(text)


def _type_choice(text: str) -> tuple[str, str]:
    what, _, name = (part.strip() for part in text.lower().partition("="))
    if not what or not name:
        raise argparse.ArgumentTypeError("expected TABLE.COLUMN=TYPE or TYPE=TYPE")
    return what, {"int": "integer", "int4": "integer", "int8": "bigint"}.get(name, name)


def _encoding(text: str) -> str:
    try:
        b"a".decode(text, "ignore")
    except LookupError:
        raise argparse.ArgumentTypeError(f"{text!r} is not known") from None
    return codecs.lookup(text).name


def run(arguments: argparse.Namespace) -> int:
    """Import, and say what came of it."""
    # These need sqlglot and the drivers.
    from nodedb.cli.importer import sources  # noqa: PLC0415
    from nodedb.cli.importer.follow.steps import run_step  # noqa: PLC0415

    check_move_options(arguments)
    if arguments.widen_types and any(map(sources.is_pipe, arguments.sources)):
        raise BadUrl("--widen-types cannot read a pipe twice: save the dump to a file")
    name = arguments.database or arguments.only_database
    if arguments.add:
        if any(map(sources.is_url, arguments.sources)):
            raise BadUrl("--add takes only CSV, JSON, Parquet and Excel files")
        name = name or parse_sql_url(url_of(arguments, SQL_URL_DEFAULT)).database
    name = name or sources.suggested_database(arguments.sources)
    if not 0 < len(name.encode()) < 64:
        raise BadUrl("name the new database by --database, in at most 63 bytes")
    target = _with_password(parse_sql_url(url_of(arguments, SQL_URL_DEFAULT)))
    if arguments.step:
        target = target._replace(hung_hosts=set())
    copy = functools.partial(_copy, arguments, target, name)
    return run_step(arguments, target, name, copy) if arguments.step else copy(None)


def _copy(
    arguments: argparse.Namespace, target: SqlTarget, name: str, move: FirstCopy | None
) -> int:
    from nodedb.cli.importer.findings import WiderTypesNeeded  # noqa: PLC0415

    try:
        return _copy_with_types(arguments, target, name, move, {})
    except WiderTypesNeeded as needed:
        return _copy_with_types(arguments, target, name, move, needed.types)


def _copy_with_types(
    arguments: argparse.Namespace,
    target: SqlTarget,
    name: str,
    move: FirstCopy | None,
    widened: dict[TypeOption, SourcePlace],
) -> int:
    from nodedb.cli.importer import findings, progress, staging  # noqa: PLC0415
    from nodedb.cli.importer.staging_schema import StagingSchema  # noqa: PLC0415

    grade = findings.Grade.LEFT_OUT if arguments.strict else findings.Grade.REFUSED
    stops_at = None if arguments.keep_going else grade
    with contextlib.ExitStack() as stack:
        report = None
        if arguments.report:
            report = stack.enter_context(open(arguments.report, "w", encoding="utf-8"))
        found = findings.ImportFindings(
            None if arguments.dry_run else stops_at,
            report,
            widens_types=arguments.widen_types and not widened,
        )
        for option, place in widened.items():
            reason = f"it becomes {option.type}, which keeps all its values"
            found.add(findings.Grade.CHANGED, place, option.what, reason)
        shown = progress.ImportProgress(is_quiet=arguments.quiet)
        stage = StagingSchema if arguments.add else staging.StagingDatabase
        database = stage(target, name, found, shown)
        started = SystemClock.monotonic()
        if status := _import(arguments, database, move, dict([*arguments.type, *widened])):
            return status
    for line in found.lines():
        print(visible(line))
    if found.options:
        print(visible(found.options_advice(can_widen=_can_widen(arguments))))
    counts = {each: found.count(each) for each in findings.Grade}
    would_stop = any(count and stops_at and each >= stops_at for each, count in counts.items())
    into = "into " * arguments.add
    outcome = f'Imported {into}database "{name}"'
    if arguments.dry_run:
        outcome = "Dry run: " + (
            "the import would stop" if would_stop else f'would import {into}"{name}"'
        )
    print(
        f"{outcome}: {_counted(database.table_count, 'table')}, "
        f"{_counted(database.row_count, 'row')} "
        f"in {SystemClock.monotonic() - started:.1f} s"
        + "".join(f", {count:,} {each.label}" for each, count in counts.items() if count)
    )
    if would_stop:
        return 1
    return _INCOMPLETE if counts[findings.Grade.LEFT_OUT] + counts[findings.Grade.REFUSED] else 0


def _can_widen(arguments: argparse.Namespace) -> bool:
    from nodedb.cli.importer.sources import is_pipe  # noqa: PLC0415

    return not arguments.widen_types and not any(map(is_pipe, arguments.sources))


def _counted(count: int, thing: str) -> str:
    return f"{count:,} {thing}{'s' * (count != 1)}"


def _with_password(target: SqlTarget) -> SqlTarget:
    """Ask once for the password that all the connections need."""
    from nodedb.cli.sql_client import ConnectionFailed, SqlClient  # noqa: PLC0415

    if target.password is None and sys.stdin.isatty():
        try:
            SqlClient(target).close()
        except ConnectionFailed as error:
            if "asks for the password" not in str(error):
                raise
            return target._replace(password=getpass.getpass(f"Password for {target.user}: "))
    return target


def _import(
    arguments: argparse.Namespace,
    database: StagingDatabase,
    move: FirstCopy | None,
    types: dict[str, str],
) -> int:
    from nodedb.cli.importer import choices, findings, sources  # noqa: PLC0415
    from nodedb.cli.sql_client import ConnectionFailed, SqlFailed  # noqa: PLC0415

    chosen = choices.ImportChoices(
        kind=arguments.kind,
        encoding=arguments.encoding,
        is_complete=arguments.assume_complete,
        nul_replacement=_NUL_REPLACEMENTS.get(arguments.nul_bytes),
        only_database=arguments.only_database,
        has_owners=not arguments.no_owner,
        is_case_sensitive=arguments.case_sensitive,
        numeric_dates=arguments.numeric_dates,
        types=types,
        tables=table_options(arguments),
    )
    endings = (signal.SIGINT, signal.SIGTERM, signal.SIGHUP)
    handlers = {number: signal.getsignal(number) for number in endings}
    for number, handler in handlers.items():
        if (number, handler) != (signal.SIGHUP, signal.SIG_IGN):  # as under nohup
            signal.signal(number, signal.default_int_handler)
    status, advice = 1, ""
    try:
        with (
            move.around(database, chosen) if move else contextlib.nullcontext(chosen) as chosen,
            database.opened(arguments.jobs),
            contextlib.closing(database.progress),
        ):
            sources.read_sources(arguments.sources, database, chosen)
            database.check()
            if not arguments.dry_run:
                # From here on "nothing was imported" might not be true.
                for number in endings:
                    signal.signal(number, signal.SIG_IGN)
                database.publish()
    except KeyboardInterrupt:
        status, reason = _INTERRUPTED, "interrupted"
    except findings.StoppedByFinding as error:
        reason = str(error)
        instead = " in place of --follow" * (move is not None)
        advice = f" --dry-run{instead} lists all that is in the way."
        if error.finding.grade is findings.Grade.REFUSED and move is None:
            instead = " in place of --strict" * arguments.strict
            advice += f" --keep-going{instead} imports without it."
    except (findings.ImportStopped, ConnectionFailed) as error:
        reason = str(error)
    except SqlFailed as error:
        reason = error.whole_message
    except OSError as error:
        reason = f"{error.filename}: {error.strerror}" if error.filename else str(error)
    else:
        for what in chosen.unused_types():
            print(visible(f"nodedb: --type {what}: no column was found for it"), file=sys.stderr)
        return 0
    finally:
        for number, handler in handlers.items():
            signal.signal(number, handler)
    if database.is_left_behind:
        advice += f' {database.what} "{database.name}" could not be dropped; '
        advice += "the next import does it."
    if database.findings.is_stopping:
        reason = "\nnodedb: ".join([*map(str, database.findings.options.values()), reason])
        advice += f" {database.findings.options_advice(can_widen=_can_widen(arguments))}"
    reason = "\nnodedb: ".join([reason, *database.findings.hints])
    print(visible(f"nodedb: {reason}\nnodedb: nothing was imported.{advice}"), file=sys.stderr)
    return status
