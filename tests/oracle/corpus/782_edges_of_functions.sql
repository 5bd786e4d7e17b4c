-- Each character beyond ASCII may be part of a name, and keeps its case.
select parse_ident('é€😀'), parse_ident('é€😀 x', false), parse_ident('ÉA.€1$."Éb"');
select parse_ident(U&'a\00A0b'), parse_ident(U&'\0663A');
select parse_ident('1é');

-- json keeps the spelling of its numbers.
select json_strip_nulls('[1, 2.50, -1e3, 1E+2, -0, -0.0]'), json_strip_nulls(' 1e0 ');
select json_strip_nulls('{"1": null, "a\"2": "3\\", "b": [true, null, 4e0], "b": {"5": 6.0e1}}');
select jsonb_strip_nulls('{"a": null, "b": [-1e3, 2.50]}');

-- The sign of zero.
select cotd('-0'), cotd(0), cotd(-180), cotd(180), cotd(-360);
select avg(x), avg(x::float4), sum(x) from (values ('-0'::float8), ('-0')) v (x);

-- An integer beside a transaction id has no sign.
select x = -1, x <> -1, x = 1 from (values ('4294967295'::xid), ('1')) v (x);

-- regr_count only counts.
select regr_count(y, x) from (values (1::float8, 1.7e308::float8), (2, -3.5), (3, 1), (null, 1), (1, null)) v (y, x);
select regr_count(1, 1) where false;

-- A transition function keeps the bounds of its state.
select int4_avg_accum('[0:1]={1,2}', 3), int2_avg_accum_inv('[-2:-1]={1,2}', 3::int2);

-- The end of the part that overlay replaces is an integer.
select overlay('abc' placing 'x' from 2147483647 for 1);
select overlay('\x00'::bytea placing '\x01' from 2147483647);
select overlay(B'10' placing B'1' from 1 for 2147483647);
select overlay('abc' placing 'x' from 2 for 2147483645);

-- An OID that names no such object is neither visible nor hidden.
select pg_opclass_is_visible(o), pg_opfamily_is_visible(o), pg_conversion_is_visible(o) from (values (0::oid), (23), (4294967295)) v (o);
select bool_and(pg_opclass_is_visible(oid) is true), bool_and(pg_opfamily_is_visible(opcfamily) is true) from pg_opclass;

-- An empty filling makes nothing too long.
select rpad('abc', 2147483647, ''), lpad('abc', 2147483647, '');

-- A path has one dimension, whatever it leads into.
select '{}'::jsonb #- '{{a},{b}}';
select jsonb_set('1', '{{a},{b}}', '2');
