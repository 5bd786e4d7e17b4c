-- Functions, aggregates and formats that few applications use.
-- @exact

-- Templates

select to_date('2,024-03-05', 'Y,YYY-MM-DD'), to_date('0,987', 'Y,YYY'), to_date('12,345', 'Y,YYY');
select to_date('2,024th 03', 'Y,YYYth MM'), to_date('2,24', 'Y,YYY'), to_date('2,0245', 'Y,YYYMM');
-- @differs18: the message is that of 15
select to_date('2024', 'Y,YYY');
select to_date('2,024 2023', 'Y,YYY YYYY');
select to_number('-12', 'MI99'), to_number('12-', '99MI'), to_number('12', '99MI'), to_number(' 12', 'MI99');
select to_number('+12', 'PL99'), to_number('12+', '99PL'), to_number('-12', 'PL99'), to_number('+12', 'MI99');
select to_number('-12', 'SG99'), to_number('+12', 'SG99'), to_number('12-', '99SG'), to_number('12', 'SG99'), to_number('x12', 'SG99');

-- Zones that another set of abbreviations names

set timezone_abbreviations = 'India';
select timezone('IST', timestamptz '2024-01-01 00:00+00'), timestamp '2024-01-01 00:00' at time zone 'ist';
select date_trunc('day', timestamptz '2024-01-01 20:00+00', 'IST'), make_timestamptz(2024, 1, 1, 0, 0, 0, 'IST');
select z, timestamptz '2024-01-01 00:00+00' at time zone z from unnest(array['IST', 'Asia/Tokyo', 'UTC', null]) z;
reset timezone_abbreviations;
select timezone('IST', timestamptz '2024-01-01 00:00+00');

-- Letters

select lower(U&'I\0300 J\0301 \012E\0303 \00CC \00CD \0128 I' collate "lt-x-icu"), lower(U&'I\0300 \00CC' collate "en-x-icu");
select 'Ä' ~* '[à-ü]', 'ä' ~* '[À-Ü]', 'Ж' ~* '[а-я]', 'Ж' ~* '[а-д]', 'Ж' ~ '[а-я]', 'Ж' ~* '[^а-я]';
select regexp_matches('Größe, ÄRGER und 7', '\w+', 'g');
select regexp_split_to_array('eins ÄÖ zwei äö drei', ' äö ', 'i'), regexp_count('aÄbä', 'ä', 1, 'i'), regexp_instr('ab çd éf', '\w+', 2, 3);

-- Aggregates

select percentile_cont(0.25) within group (order by i), percentile_cont(array[0, 0.5, 0.9, 1]) within group (order by i desc)
from unnest(array[interval '1 day', '1 month 3 hours', '-5 minutes', null, '2 years']) i;
select x, count(*) over (order by x rows unbounded preceding), count(*) over (order by x groups 1 preceding exclude ties) from unnest(array[1, 2, 2, 3]) x;

-- A whole row becomes a composite value

create type pair as (n int, t varchar(3));
create domain positive as int check (value > 0);
create type checked as (n positive, t text);
select r::pair from (values (1, 'abc'), (2, null)) r;
select r::pair from (values (1, 'abcdef')) r;
select r::pair from (values (1.6, 'a')) r;
select r::pair from (values (1, 'a', 2)) r;
select r::pair from (values (1)) r;
select r::checked from (values (1, 'a')) r;
select r::checked from (values (0, 'a')) r;
select r::pair from unnest(array[1, 2], array['a', 'b']) r;

-- Hashes of rows and multiranges

select hash_record(row(1, 'a'::text)), hash_record(row(null::int, 2::int8)), hash_record_extended(row(1, 'a')::pair, 7);
select hash_multirange('{[1,3),[5,9)}'::int4multirange), hash_multirange('{}'::int4multirange), hash_multirange_extended('{(,2.5]}'::nummultirange, 7);
create table by_row (p pair, m int4multirange) partition by hash (p, m);
create table by_row_0 partition of by_row for values with (modulus 3, remainder 0);
create table by_row_1 partition of by_row for values with (modulus 3, remainder 1);
create table by_row_2 partition of by_row for values with (modulus 3, remainder 2);
insert into by_row select (n, nullif(n, 3))::pair, int4multirange(int4range(0, n), int4range(20, 30)) from generate_series(1, 9) n;
select tableoid::regclass::text, p::text, m from by_row order by 2;

-- Locks as a function shows them

select pg_advisory_lock(750);
select locktype, objid, mode, granted, pid = pg_backend_pid() from pg_lock_status() where locktype = 'advisory' and objid = 750;
select pg_advisory_unlock(750);

-- Columns of XMLTABLE

select * from xmltable('/a' passing '<a/>' columns n int not null null);
select * from xmltable('/a' passing '<a/>' columns n int null path 'b' not null);

-- Extensions

create extension intarray;
select sort_desc('{2,7,1,7}'), sort_desc('{}'), _int_same('{1,2}', '{2,1}'), _int_same('{1,1,2}', '{2,1}'), _int_different('{1,2}', '{2,1}'), _int_different('{1}', '{}');
select sort_desc('{1,null}');
select _int_same('{1,null}', '{1}');
select querytree('1&2'::query_int);
create extension amcheck;
select bt_index_check(1);
select * from verify_heapam(1);
