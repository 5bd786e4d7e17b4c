"""The differences from PostgreSQL that ``tests.fuzz.functions`` expects, each with its reason.

A test runs the examples: an entry whose example no longer differs has to go. A wrong value does not
belong here. An entry for a value names the very arguments for which PostgreSQL's is not binding.
"""

import re
from typing import Final, NamedTuple


class Known(NamedTuple):
    """One cause, as regular expressions.

    ``case`` has to match the beginning of ``signature: statement``, of which ``example`` is one.
    The last two have to match the whole answers: ``SQLSTATE message``, or ``rows: a|b``.
    """

    reason: str
    example: str
    case: str
    postgres: str
    node: str

    def explains(self, case: str, postgres: str, node: str) -> bool:
        """Tell whether this is the cause of a difference."""
        return bool(
            re.match(self.case, case, re.S)
            and re.fullmatch(self.postgres, postgres, re.S)
            and re.fullmatch(self.node, node, re.S)
        )


_ROWS: Final = "rows: .*"
_BAD_PRIVILEGE: Final = "22023 unrecognized privilege type: .*"
_NO_OBJECT: Final = "(3D000|3F000|42703|42704|42P01|42602|42809|42601|0A000) .*"
_FLOAT_STATE: Final = r"float[48]_\w+\(_float8"
_LONGEST_TIME: Final = ".*'2562047788 hours'"
_LEAST_BIGINT: Final = r"(-|inetmi_int8)\(inet, int8\).*'-9223372036854775808'"
_INFINITE: Final = ".*'-?infinity'::timestamp"

_OVERFLOWS_IN_POSTGRESQL: Final = (
    Known(
        "PostgreSQL's sum of a time and the longest interval wraps around at 64 bits",
        "+(time, interval): select time '24:00' + interval '2562047788 hours'",
        r"(\+|\w+_pl_\w+|overlaps|in_range)\((time(tz)?, )*(time(tz)?, interval|interval, time(tz)?)[,)]"
        + _LONGEST_TIME,
        _ROWS,
        _ROWS,
    ),
    Known(
        "an offset of 292,000 years is no time zone; PostgreSQL cuts it to 32 bits",
        "timezone(interval, timetz): select timezone(interval '2562047788 hours', timetz '0:00+0')",
        r"timezone\(interval, " + _LONGEST_TIME,
        f"{_ROWS}|22008 timestamp out of range",
        f"{_ROWS}|22008 timestamp out of range",
    ),
    Known(
        "PostgreSQL cannot negate the least bigint, and adds it to the address instead",
        "-(inet, int8): select inet '2001:db8::ff' - '-9223372036854775808'::int8",
        _LEAST_BIGINT,
        f"{_ROWS}|22003 result is out of range",
        f"{_ROWS}|22003 result is out of range",
    ),
    Known(
        "PostgreSQL's distance between the ends of IPv6 wraps around",
        "-(inet, inet): select inet '::1' - inet 'ffff:ffff:ffff:ffff:ffff:ffff:ffff:ffff'",
        r"(-|inetmi)\(inet, inet\).*'(ffff:){7}ffff'",
        _ROWS,
        "22003 result is out of range",
    ),
    Known(
        "PostgreSQL's transition functions of sum and avg wrap around",
        "int4_sum(int8, int4): select int4_sum(9223372036854775807, 1)",
        r"int[24]_(sum|avg_accum(_inv)?)\(.*922337203685477580[78]",
        _ROWS,
        "22003 bigint out of range",
    ),
    Known(
        "PostgreSQL rounds the epoch of the last timestamps, whose microseconds exceed 64 bits",
        "extract(text, timestamp): select extract(epoch from timestamp '294276-12-31 23:59:59.999999')",
        r"extract\(text, timestamp(tz)?\)",
        r"rows: 9224318016000\.000000",
        r"rows: 9224318015999\.999999",
    ),
    Known(
        "PostgreSQL's avg also sums squares, which overflow",
        "avg(float8): select avg(x) from (values (1.7e308::float8), (0)) v (x)",
        r"avg\(float8\).*1\.7e308",
        "22003 value out of range: overflow",
        _ROWS,
    ),
    Known(
        "PostgreSQL makes some interval of seconds that are far too many",
        "make_interval(int4, int4, int4, int4, int4, int4, float8): "
        "select make_interval(0, 0, 0, 0, 1, 2, 1.7e308)",
        r"make_interval\(.*1\.7e308",
        _ROWS,
        "22008 interval out of range",
    ),
    Known(
        "PostgreSQL's ISO year of an interval wraps around at 32 bits of days",
        "to_char(interval, text): select to_char(interval '2147483647 days', 'latin1'::text)",
        r"to_char\(interval(?=.*'(2147483647|-2147483648) days').*'[^']*i[^']*'::text",
        _ROWS,
        _ROWS,
    ),
    Known(
        "the last number of a column exceeds 16 bits in PostgreSQL's set of columns",
        "pg_column_is_updatable(regclass, int2, bool): "
        "select pg_column_is_updatable(0, 32767::int2, true)",
        r"pg_column_is_updatable\(",
        "XX000 negative bitmapset member not allowed",
        "rows: f",
    ),
    Known(
        "PostgreSQL 15 rounds a value in the last of some huge buckets to one outside; 18 does not",
        "width_bucket(float8, float8, float8, int4): select width_bucket(1, 1.7e308::float8, 0, 1)",
        r"width_bucket\(float8.*1\.7e308",
        "rows: 2",
        "rows: 1",
    ),
    Known(
        "only the whole sum of money has to fit, so that the order of the rows does not matter",
        "sum(money): select sum(x::money) from (values ('92233720368547758.07'), ('1'), ('-1')) v (x)",
        r"sum\(money\).*92233720368547758",
        "22003 money out of range",
        _ROWS,
    ),
)
_BY_DESIGN: Final = (
    Known(
        "a state that no aggregate makes is a bad argument; to PostgreSQL it is an internal error",
        "float8_avg(_float8): select float8_avg('{}')",
        rf"{_FLOAT_STATE}|int\w+\(_int8",
        r"XX000 (.*expected \d-element \w+ array|aggregate function called in non-aggregate context)",
        r"22023 expected \d-element array",
    ),
    Known(
        "a state with a negative count is refused; PostgreSQL computes with it",
        "float8_avg(_float8): select float8_avg('{-1,1,1}')",
        _FLOAT_STATE,
        f"{_ROWS}|22003 .*|XX000 .*-element float8 array",
        "22023 count and sums of squares must not be negative",
    ),
    Known(
        "a function for combining states may be called outside an aggregate",
        "int4_avg_combine(_int8, _int8): select int4_avg_combine('{1,2}', '{3,4}')",
        r"int4_avg_combine\(",
        "XX000 aggregate function called in non-aggregate context",
        f"{_ROWS}|22003 bigint out of range",
    ),
    Known(
        "a nested array of flags is a bad argument; to PostgreSQL it is an internal error",
        "jsonb_to_tsvector(jsonb, jsonb): select jsonb_to_tsvector('{}', '[[1]]')",
        r"jsonb?_to_tsvector\(",
        "XX000 unexpected end of flag array",
        "22023 flag array element is not a string",
    ),
    Known(
        "a length beyond that of any column is a bad argument; PostgreSQL tries to allocate it",
        "bpchar(bpchar, int4, bool): select bpchar('a'::bpchar, 2147483647, true)",
        r"bpchar\(bpchar, int4",
        "XX000 invalid memory alloc request size .*",
        "22023 length for type char cannot exceed 10485760",
    ),
    Known(
        "to_regclass and its kin take a number for an OID, as PostgreSQL does from 16 on",
        "to_regclass(text): select to_regclass('0'::text)",
        r"to_reg\w+\(text\).*'0'::text",
        "rows: NULL",
        "rows: [-0]",
    ),
    Known(
        "a series from an infinite time has one row; PostgreSQL's never ends",
        "generate_series(timestamp, timestamp, interval): "
        "select generate_series('infinity'::timestamp, '2000-01-01', '-1 day') limit 50",
        r"generate_series\(timestamp",
        r"rows: (-?infinity\|){49}-?infinity",
        "rows: -?infinity",
    ),
    Known(
        "a byte that is no character is written as an escape",
        """bpchar(char): select '\\377'::"char"::bpchar""",
        r"bpchar\(char\)|char::bpchar",
        r"rows: \\xff",
        r"rows: \\377",
    ),
    Known(
        "a table's row type has the table's OID",
        "oid::regtype: select '1259'::oid::regtype",
        r"(\w+::regtype|format_type\(|pg_type_is_visible\().*'1259'",
        r"rows: (1259|\?\?\?|NULL)",
        "rows: (pg_class|t)",
    ),
    Known(
        "the system catalogs cannot be updated",
        "pg_column_is_updatable(regclass, int2, bool): "
        "select pg_column_is_updatable('pg_class', 1::int2, false)",
        r"pg_column_is_updatable\(.*'pg_(class|proc)'",
        "rows: t",
        "rows: f",
    ),
    Known(
        "of equal values, which differ in their padding, min and max may return any",
        "max(bpchar): select max(x) from (values ('a'::bpchar), ('a  ')) v (x)",
        r"(min|max)\(bpchar\)",
        "rows: a *",
        "rows: a *",
    ),
    Known(
        "an empty path into a scalar keeps other white space around it",
        "#>(json, _text): select ' 1 '::json #> '{}'",
        r"(#>>?|json_extract_path(_text)?)\(json, _text\).*' 1 '",
        "rows:  1",
        "rows:  ?1 ?",
    ),
)
# Both servers refuse these calls.
_OTHER_ERRORS: Final = (
    Known(
        "of a missing object and an unknown privilege, the privilege is named",
        "has_schema_privilege(text, text): select has_schema_privilege('none', 'any')",
        r"has_(column|database|schema)_privilege\(",
        _NO_OBJECT,
        _BAD_PRIVILEGE,
    ),
    Known(
        "of a missing object and an unknown privilege, the object is named",
        "has_sequence_privilege(text, text): select has_sequence_privilege('none', 'any')",
        r"has_(sequence|parameter)_privilege\(",
        _BAD_PRIVILEGE,
        _NO_OBJECT,
    ),
    Known(
        "a name that is a number is read as an OID",
        "has_type_privilege(text, text): select has_type_privilege('0', 'usage')",
        r"has_(type|function)_privilege\(",
        r'(42704 type|42883 function) "0" does not exist',
        r"(42704 type|42883 function) with OID 0 does not exist",
    ),
    Known(
        "a malformed signature is refused for another of its faults",
        "text::regprocedure: select '(a)(b)?'::text::regprocedure",
        r"has_function_privilege\(|\w+::reg(procedure|operator)|to_reg(procedure|operator)\(",
        "42602 invalid name syntax|22P02 expected a left parenthesis",
        "22P02 (expected a right parenthesis|improper type name)",
    ),
    Known(
        "PostgreSQL knows the word infinity, though not as a unit",
        "extract(text, date): select extract('infinity' from date '2000-01-01')",
        r"(extract|date_part)\(",
        '0A000 unit "infinity" not supported for type .*',
        '22023 unit "infinity" not recognized for type .*',
    ),
    Known(
        "of a NULL and an unknown option, the first in the list is named",
        "postgresql_fdw_validator(_text, oid): select postgresql_fdw_validator('{a,NULL}', 0)",
        r"postgresql_fdw_validator\(",
        "22004 null array element not allowed in this context",
        "42601 invalid option .*",
    ),
    Known(
        "of a date beyond the timestamps and a negative offset, the offset is named",
        "in_range(date, date, interval, bool, bool): "
        "select in_range(date '5874897-12-31', date '2000-01-01', interval '-1 day', true, true)",
        r"in_range\(date, date, interval",
        "22008 date out of range for timestamp",
        "22013 invalid preceding or following size in window function",
    ),
    Known(
        "of a negative group and an unknown flag, the flag is named",
        "regexp_substr(text, text, int4, int4, text, int4): select regexp_substr('', '', 1, 1, 'u', -1)",
        r"regexp_(substr|instr)\(",
        '22023 invalid value for parameter "subexpr": .*',
        r'22023 (invalid regular expression option: .*|\w+\(\) does not support the "global" option)',
    ),
    Known(
        "a product of money that even exceeds a float is reported as one of money",
        "*(money, float8): select '2'::money * 1.7e308::float8",
        r"[*/]\((money, float8|float8, money)\)|cash_(mul|div)_flt8|flt8_mul_cash",
        "22003 value out of range: overflow",
        "22003 money out of range",
    ),
    Known(
        "length words an unknown encoding as convert_from does",
        "length(bytea, name): select length(''::bytea, 'none')",
        r"length\(bytea, name\)",
        "22023 invalid encoding name .*",
        "22023 invalid source encoding name .*",
    ),
    Known(
        "an impossible date is reported in other words, and with its year as it was given",
        "make_date(int4, int4, int4): select make_date(-1, 13, 1)",
        r"make_(date|timestamp|timestamptz)\(",
        "22008 date (field value )?out of range: .*",
        "22008 date field value out of range: .*",
    ),
    Known(
        "a date and a time or interval beyond the timestamps are reported in other words",
        "+(date, timetz): select date '294276-12-31' + timetz '24:00-15:59'",
        r"[\w+-]+\((date, timetz|timetz, date|date, interval)\)",
        "22008 date out of range for timestamp",
        "22008 (timestamp|interval) out of range",
    ),
    Known(
        "of a stride that is both negative and too long, the sign is named",
        "date_bin(interval, timestamp, timestamp): "
        "select date_bin('-2147483648 days', timestamp '2000-01-01', '2000-01-01')",
        r"date_bin\(",
        "22008 interval out of range",
        "22008 stride must be greater than zero",
    ),
    Known(
        "a text that is no OID is quoted without its padding",
        "varchar::oidvector: select 'a  '::varchar::oidvector",
        r"(bpchar|varchar|text)::oidvector",
        '22P02 invalid input syntax for type oid: ".* "',
        '22P02 invalid input syntax for type oid: ".*"',
    ),
)
# Defects: the node refuses what PostgreSQL accepts. They go when they are mended.
_OPEN: Final = (
    Known(
        "a time zone is checked even for an infinite time",
        "timezone(text, timestamp): select timezone('none', 'infinity'::timestamp)",
        r"(timezone|date_trunc)\(" + _INFINITE,
        "rows: -?infinity",
        "22023 (time zone .* not recognized|interval time zone .* must not include months or days)",
    ),
    Known(
        "a number with a fraction is no time zone; PostgreSQL reads the point as a zone's name",
        "timezone(text, timetz): select timezone('-12.5', timetz '12:00+00')",
        r"(timezone|date_trunc|make_timestamptz)\(",
        f"{_ROWS}|22023 unit .*|0A000 unit .*|22008 timestamp out of range",
        r'22023 time zone "-12\.5" not recognized',
    ),
    Known(
        "the first instant has no local time west of Greenwich",
        "timestamptz::date: select '4714-11-24 00:00+00 BC'::timestamptz::date",
        r"(timestamptz::(date|time)|(date|time|to_char|extract|date_part)\((text, )?timestamptz)"
        r".*'4714-11-24 00:00\+00 BC'",
        _ROWS,
        "22008 timestamp out of range",
    ),
)
KNOWN: Final = (*_OVERFLOWS_IN_POSTGRESQL, *_BY_DESIGN, *_OTHER_ERRORS, *_OPEN)
