-- Values that are no numbers, where a time is expected.
select pg_sleep('NaN'), pg_sleep('-Infinity');

-- A bad argument is an error even where the result would not need it.
select has_type_privilege(0::oid, 'any');
select has_function_privilege(0::oid, 'any');
select has_language_privilege(0::oid, 'any');
select regexp_instr('a', '(', 7);
select regexp_replace('a', '(', 'b', 7);
select radians(5e-324::float8);
select array_fill(1, '{0,2147483647}');
select array_fill(1, '{2}', '{2147483646}');
select array_fill(1, '{1}', '{2147483646}');
select '1259'::text::regclass;
select '1259'::regclass;
