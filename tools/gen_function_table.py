"""Write the tables of sql/functions/ from the catalogs of a PostgreSQL 15 and an 18 server.

Run: ``python tools/gen_function_table.py DSN_OF_15 DSN_OF_18``. Only facts are taken: OIDs, names,
argument types, volatility, strictness. Four tables have those of 15, and ``newer_table.py`` has what
differs in 18. Entries with types that ``sql.types.catalog`` does not have are left out.

The server's internals (I/O, index support, planner support) are listed only if
other catalogs refer to them. They are in a table of their own, which names by OID alone what the
table of signatures has already.
"""

import sys
import textwrap
from pathlib import Path
from typing import NamedTuple

import psycopg

from sql.types.catalog import all_types

FUNCTIONS = Path(__file__).resolve().parent.parent / "sql" / "functions" / "generated"
UNUSABLE = {"internal", "cstring", "trigger", "pg_node_tree", "aclitem", "_aclitem"}
KEPT = {
    "aclexplode",
    "makeaclitem",
    "acldefault",
    "pg_get_acl",
    "pg_get_expr",
    "pg_get_publication_tables",
    "suppress_redundant_updates_trigger",
}

SIGNATURES = """
select p.oid, p.proname,
       case when a.aggkind in ('o', 'h') then a.aggkind else p.prokind end,
       p.provolatile, p.proisstrict, p.proretset, p.provariadic <> 0, p.pronargdefaults,
       coalesce(a.aggnumdirectargs, 0), r.typname,
       array(select t.typname::text from unnest(p.proargtypes) with ordinality x(id, n)
             join pg_type t on t.oid = x.id order by n),
       p.proargnames, p.proargmodes::text[],
       array(select t.typname::text from unnest(coalesce(p.proallargtypes, p.proargtypes::oid[])) with ordinality x(id, n)
             join pg_type t on t.oid = x.id order by n)
from pg_proc p join pg_type r on r.oid = p.prorettype
left join pg_aggregate a on a.aggfnoid = p.oid
where p.pronamespace = 11 and p.oid < 16384
  and p.proname <> 'binary_upgrade_set_next_attribute_versions'
order by p.proname, p.oid
"""
REFERENCED = """
select x.oid from pg_type t, lateral (values (typinput::oid), (typoutput), (typreceive), (typsend), (typmodin),
  (typmodout), (typanalyze), (typsubscript)) x(oid) where t.typname = any(%(types)s)
union select amhandler::oid from pg_am
union select x.oid from pg_aggregate, lateral (values (aggtransfn::oid), (aggfinalfn), (aggcombinefn), (aggserialfn),
  (aggdeserialfn), (aggmtransfn), (aggminvtransfn), (aggmfinalfn)) x(oid)
union select x.oid from pg_operator, lateral (values (oprcode::oid), (oprrest), (oprjoin)) x(oid)
union select castfunc from pg_cast union select amproc::oid from pg_amproc
union select oid from pg_proc where proname in ('enum_in', 'enum_out', 'enum_recv', 'enum_send')
  or proname in ('domain_in', 'domain_recv') or prorettype = 'trigger'::regtype
union select x.oid from pg_ts_template, lateral (values (tmplinit::oid), (tmpllexize)) x(oid)
union select x.oid from pg_ts_parser, lateral (values (prsstart::oid), (prstoken), (prsend), (prsheadline), (prslextype)) x(oid)
union select x.oid from pg_range, lateral (values (rngcanonical::oid), (rngsubdiff)) x(oid)
union select x.oid from pg_language, lateral (values (lanplcallfoid), (laninline), (lanvalidator)) x(oid)
"""
OPERATORS = """
select o.oid, o.oprname, l.typname, r.typname, o.oprcode::oid,
       (select c.oprname from pg_operator c where c.oid = o.oprcom),
       (select c.oprname from pg_operator c where c.oid = o.oprnegate),
       (select m.amopstrategy from pg_amop m join pg_opclass k on k.opcfamily = m.amopfamily
        where m.amopmethod = 403 and m.amopopr = o.oid and k.opcdefault limit 1),
       (select true from pg_amop m join pg_opclass k on k.opcfamily = m.amopfamily
        where m.amopmethod = 403 and m.amopopr = o.oprnegate and m.amopstrategy = 3
          and k.opcdefault limit 1)
from pg_operator o left join pg_type l on l.oid = o.oprleft join pg_type r on r.oid = o.oprright
where o.oid < 16384 and o.oprcode <> 0 order by o.oprname, o.oid
"""
CASTS = """
select s.typname, t.typname, c.castfunc, c.castcontext, c.castmethod
from pg_cast c join pg_type s on s.oid = c.castsource join pg_type t on t.oid = c.casttarget
where c.castsource <> c.casttarget order by c.castsource, c.casttarget
"""
HEADER = '''"""{title}: PostgreSQL 15's own facts, written by ``tools/gen_function_table.py``.

{shape}
"""

from typing import Final

{name}: Final = """\\
{lines}
"""
'''
SHARED = '''
REFERENCED_SIGNATURE_OIDS: Final = """\\
{oids}
"""
'''
NEWER = '''"""What differs in PostgreSQL 18's catalogs, written by ``tools/gen_function_table.py``.

Lines are as in the tables of 15. They are new, or take the place of the line with their OID.
"""

from typing import Final
'''
FIRST_OID_OF_INITDB = 10000
"""OIDs from here on depend on the build of the server. Those of 15 serve for both versions."""
STRATEGIES = {1: "<", 2: "<=", 3: "=", 4: ">=", 5: ">"}


def write(file: str, title: str, shape: str, name: str, lines: list[str], tail: str = "") -> None:
    text = HEADER.format(
        title=title,
        shape=shape,
        name=name,
        lines="\n".join(lines),
    )
    (FUNCTIONS / file).write_text(text + tail, encoding="utf-8")
    print(file, len(lines))


def signature_line(row: tuple, known: set[str], *, internal: bool = False) -> str | None:
    (
        oid,
        name,
        kind,
        volatility,
        strict,
        retset,
        variadic,
        defaults,
        direct,
        result,
        args,
        names,
        modes,
        all_types_,
    ) = row
    usable = known if name in KEPT or internal else known - UNUSABLE
    if not set(args) | {result} | set(all_types_) <= usable:
        return None
    flags = kind + volatility + ("s" if strict else "-")
    flags += ("r" if retset else "-") + ("v" if variadic else "-")
    in_names: list[str] = []
    columns: list[str] = []
    if modes:
        for arg_name, mode, arg_type in zip(
            names or [""] * len(modes), modes, all_types_, strict=True
        ):
            if mode in "iv":
                in_names.append(arg_name)
            else:
                columns.append(f"{arg_name}:{arg_type}")
    else:
        in_names = names or []
    fields = (
        oid,
        name,
        flags,
        defaults,
        direct,
        result,
        ",".join(args) or "-",
        ",".join(in_names) if any(in_names) else "-",
        ",".join(columns) or "-",
    )
    return " ".join(map(str, fields))


class Facts(NamedTuple):
    """The lines that one server gives."""

    signatures: dict[int, str]
    internals: dict[int, str]
    referenced: set[int]
    """The OIDs of the signatures that other catalogs refer to."""
    operators: list[str]
    casts: list[str]


def read_facts(dsn: str) -> Facts:
    known = {t.name for t in all_types()}
    with psycopg.connect(dsn) as connection:
        functions = connection.execute(SIGNATURES).fetchall()
        referenced = {oid for (oid,) in connection.execute(REFERENCED, {"types": sorted(known)})}
        operators = connection.execute(OPERATORS).fetchall()
        casts = connection.execute(CASTS).fetchall()
    signatures = {row[0]: line for row in functions if (line := signature_line(row, known))}
    internal = referenced - signatures.keys()
    return Facts(
        signatures,
        {
            row[0]: line
            for row in functions
            if row[0] in internal and (line := signature_line(row, known, internal=True))
        },
        referenced & signatures.keys(),
        [
            f"{oid} {name} {left or '-'} {right} {code} {commutator or '-'} {negator or '-'} "
            f"{STRATEGIES.get(strategy) or ('<>' if unequal else '-')}"
            for oid, name, left, right, code, commutator, negator, strategy, unequal in operators
            if {left or right, right} <= known
        ],
        [" ".join(map(str, row)) for row in casts if set(row[:2]) <= known],
    )


def filled(oids: set[int]) -> str:
    return textwrap.fill(" ".join(map(str, sorted(oids))), 100)


def write_tables(facts: Facts) -> None:
    write(
        "internal_table.py",
        "Functions that other catalogs refer to",
        "One line each, as in the table of signatures; those that are in that table, by OID.",
        "INTERNALS",
        list(facts.internals.values()),
        SHARED.format(oids=filled(facts.referenced)),
    )
    write(
        "signature_table.py",
        "Signatures of built-in functions",
        "One line each: oid name flags defaults direct result arguments names columns, where flags are\n"
        "kind (f, a, o, h, w), volatility (i, s, v), strict (s), set (r), variadic (v).",
        "SIGNATURES",
        list(facts.signatures.values()),
    )
    write(
        "operator_table.py",
        "Operators",
        "One line each: oid name left right function-oid commutator negator comparison; - is none.",
        "OPERATORS",
        facts.operators,
    )
    write(
        "cast_table.py",
        "Casts",
        "One line each: source target function-oid context (i, a, e) method (f, b, i).",
        "CASTS",
        facts.casts,
    )


def changed(old: dict[int, str], new: dict[int, str]) -> str:
    return "\n".join(
        line for oid, line in new.items() if oid < FIRST_OID_OF_INITDB and line != old.get(oid)
    )


def write_differences(old: Facts, new: Facts) -> None:
    assert old.operators == new.operators, "one table of operators serves both versions"
    removed = old.signatures.keys() - new.signatures.keys() - new.internals.keys()
    tables = {
        "NEWER_SIGNATURES": changed(old.signatures, new.signatures),
        "NEWER_INTERNALS": changed(old.internals, new.internals),
        "NEWER_REFERENCED_OIDS": filled(
            {oid for oid in new.referenced - old.referenced if oid < FIRST_OID_OF_INITDB}
        ),
        "REMOVED_OIDS": filled({oid for oid in removed if oid < FIRST_OID_OF_INITDB}),
        "NEWER_CASTS": "\n".join(line for line in new.casts if line not in old.casts),
    }
    text = "".join(f'\n{name}: Final = """\\\n{lines}\n"""\n' for name, lines in tables.items())
    (FUNCTIONS / "newer_table.py").write_text(NEWER + text, encoding="utf-8")


if __name__ == "__main__":
    older, newer = map(read_facts, sys.argv[1:])
    write_tables(older)
    write_differences(older, newer)
