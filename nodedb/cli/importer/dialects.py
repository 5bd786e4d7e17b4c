"""Finds the SQL dialect of scripts from their beginnings.

A dump program's header decides. Without one, the dialect with the most signs in the SQL wins;
strings and comments are not searched for signs, for they may quote any SQL.
"""

from __future__ import annotations

import re
from collections import Counter
from typing import TYPE_CHECKING, Final

from nodedb.cli.importer.findings import ImportStopped, SourcePlace, excerpt

if TYPE_CHECKING:
    from collections.abc import Iterable

_HEADERS: Final = {
    "postgresql": rb"^-- (?:PostgreSQL database (?:cluster )?dump|Adminer \S+ PostgreSQL)",
    "mysql": rb"^(?:-- (?:(?:MySQL|MariaDB|phpMyAdmin SQL) [dD]ump|Adminer \S+ (?:MySQL|MariaDB))"
    rb"|/\*M?!\d{5})",
    "sqlite": rb"^PRAGMA |^-- Adminer \S+ SQLite|^-- File generated with SQLiteStudio",
}
_SURE: Final = 10
_NAMED: Final = 3
_LIKELY: Final = 1
_SIGNS: Final = (
    (
        "cockroachdb",
        _SURE * 2,  # It has PostgreSQL's signs too.
        rb"(?-i:[\w')]:::[A-Za-z]|\bFAMILY \S+ \([^\d]|\bunique_rowid\(|\bSTORING \("
        rb"|^\t\S+ (?:STRING|INT8|BYTES) (?:NOT )?NULL\b|^\tCONSTRAINT \S+ PRIMARY KEY \(\S+ ASC)",
    ),
    (
        "mysql",
        _SURE,
        rb"\)\s*(?:ENGINE ?=|DEFAULT CHAR)|\bAUTO_INCREMENT\b|^LOCK TABLES|^DELIMITER |/\*M?!\d{5}"
        rb"|^USE `|\bFOREIGN_KEY_CHECKS\b|\bSQL_MODE\b|^source \S+\.\w+|\bINSERT IGNORE\b"
        rb"|\bDATABASE IF NOT EXISTS\b",
    ),
    ("mysql", _LIKELY * 2, rb"^\s*USE \w+\s*;|(?<!\bAS)\sENUM ?\(|\bUNIQUE KEY\b|^\s*KEY \S+ \(\D"),
    ("mysql", _LIKELY * 2, rb"(?:\A|;)\s*CONNECT \w+[ \t]*(?:;|\r?$)"),
    ("mysql", _LIKELY, rb"`|\b(?:unsigned|(?:long|medium|tiny)(?:text|blob))\b|int\(\d+\)"),
    (
        "sqlite",
        _SURE,
        rb"\bAUTOINCREMENT\b|\bWITHOUT ROWID\b|\bsqlite_sequence\b|^PRAGMA |\bCOLLATE NOCASE\b"
        rb"|\bINSERT OR \w+ INTO\b|\bCREATE VIRTUAL TABLE\b|\b(?:datetime|strftime)\('",
    ),
    ("sqlite", _LIKELY * 2, rb"\A\s*BEGIN TRANSACTION;|\bTABLE (?:IF (?:NOT )?EXISTS )?\["),
    (
        "postgresql",
        _SURE,
        rb"FROM stdin\b|\bpg_catalog\.|\bOWNER TO\b|^\\(?:c|connect|ir?|include\w*|set|copy) "
        rb"|[\w\"]\s+(?:bigserial|jsonb|timestamptz|bytea)\b|\bplpgsql\b|\bCREATE EXTENSION\b"
        rb"|\bSET (?:search_path|client_encoding)\b|\bALTER TABLE ONLY\b|[')]::[a-z]|\bAS ENUM\b",
    ),
    ("postgresql", _LIKELY * 2, rb"[\w\"]\s+serial\b|\bAS IDENTITY\b|\bTIME ZONE\b|\bpublic\"?\."),
    (
        "SQL Server",
        _SURE,
        rb"^GO[ \t]*$|\bdbo[\]\"]?\.|\bIDENTITY ?\(\d+, ?\d+\)|VARCHAR\]?\(MAX\)"
        rb"|\bSET (?:ANSI_NULLS|NOCOUNT|IDENTITY_INSERT)\b",
    ),
    ("Oracle", _SURE, rb"\bN?VARCHAR2\b|^SET DEFINE OFF|\bCASCADE CONSTRAINTS\b|\bPCTFREE\b"),
)
_PRODUCTS: Final = {
    "mysql": rb"mysql|mariadb",
    "sqlite": rb"sqlite",
    "postgresql": rb"postgres|pgadmin",
}
"""A script's first comments often say what it was written for."""
_NOT_READ: Final = ("SQL Server", "Oracle")
_COMMENT: Final = rb"--[^\n]*|^#[^\n]*|/\*(?!M?!).*?(?:\*/|\Z)"
_FIRST_COMMENTS: Final = re.compile(rb"(?:\s+|%b)*" % _COMMENT, re.S | re.M)
_NOT_SQL: Final = re.compile(
    rb"""(?P<name>`[^`\n]*`|"[\w ]*")|"(?>[^"\\\n]|\\.)*+"|'(?>[^'\\]++|\\.?)*+(?:'|\Z)|%b"""
    rb"|(?P<copy>(?i:FROM\s+stdin)\b).*?(?:^\\\.|\Z)" % _COMMENT,
    re.S | re.M,
)
GIVE_DIALECT: Final = (
    "give --from postgresql, mysql, sqlite or cockroachdb, or --from csv for a table"
)


def bare_sql(head: bytes) -> bytes:
    """Return a script without its comments and the content of its strings, line for line."""

    def emptied(found: re.Match[bytes]) -> bytes:
        rest = b"''" if found[0].startswith(b"'") else (found["copy"] or b"") + b" "
        return found["name"] or rest + b"\n" * found[0].count(b"\n")

    return _NOT_SQL.sub(emptied, head)


def detect(heads: Iterable[tuple[str, bytes]]) -> str:
    """Return the dialect that named scripts' beginnings show, if any. Raises ImportStopped."""
    total: Counter[str] = Counter()
    sure: dict[str, str] = {}
    for name, head in heads:
        scores = _scores(name, head)
        total += scores
        if scores[best := _winner(scores)] >= _SURE:
            sure.setdefault(best, name)
    if "cockroachdb" in sure:
        sure.pop("postgresql", None)
    if len(sure) > 1:
        each = ", ".join(f"{name} is for {dialect}" for dialect, name in sure.items())
        raise ImportStopped(f"{each}: name only the files of one dialect")
    return next(iter(sure), "") or _winner(total)


def _scores(name: str, head: bytes) -> Counter[str]:
    for dialect, header in _HEADERS.items():
        if re.search(header, head[:1000], re.M):
            return Counter({dialect: _SURE})
    scores: Counter[str] = Counter()
    sql, signs = bare_sql(head), {}
    for dialect, weight, sign in _SIGNS:
        if found := re.search(sign, sql, re.I | re.M):
            scores[dialect] += weight
            signs[dialect] = found
    comments = _FIRST_COMMENTS.match(head)
    for dialect, product in _PRODUCTS.items():
        if comments and re.search(product, comments[0], re.I):
            scores[dialect] += _NAMED
    if (best := _winner(scores)) in _NOT_READ:
        place = SourcePlace(name, sql.count(b"\n", 0, signs[best].start()) + 1)
        raise ImportStopped(
            f'{place}: "{excerpt(signs[best][0].decode())}" shows a script for {best}, whose SQL '
            "is not read: export the tables as CSV or Parquet files and import their folder. If "
            f"the script is for another system, {GIVE_DIALECT}"
        )
    return Counter({dialect: scores[dialect] for dialect in scores if dialect not in _NOT_READ})


def _winner(scores: Counter[str]) -> str:
    (best, most), (_, second), *_ = *scores.most_common(2), ("", 0), ("", 0)
    return best if most > second else ""
