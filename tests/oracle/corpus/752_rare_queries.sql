-- Forms of queries, and ways to plan them, that few applications need.

-- A star in a recursive term that is searched

with recursive r (x) as (select 1 union all select * from r, (select) nothing) cycle x set seen using path select * from r;
create table no_columns ();
insert into no_columns default values;
with recursive r (x) as (select 1 union all select * from r, no_columns) cycle x set seen using path select * from r;

-- ALL of an empty array is true of NULL too, so it does not imply IS NOT NULL

create table sparse (id int primary key, n int);
create index on sparse (id) where n is not null;
insert into sparse values (1, 1), (2, null), (3, 3);
set enable_seqscan = off;
select id from sparse where n > all (array[0, 2]) order by id;
select id from sparse where n > all ('{}'::int[]) order by id;
select id from sparse where n > all (array[id - 1, 0]) order by id;
prepare above(int[]) as select id from sparse where n > all ($1) order by id;
set plan_cache_mode = force_generic_plan;
execute above('{0}');
execute above('{}');
execute above(null);
reset plan_cache_mode;
reset enable_seqscan;

-- The transaction that wrote the row which ON CONFLICT meets

begin;
insert into sparse values (4, 4);
insert into sparse values (5, 5);
insert into sparse values (4, 0), (5, 0) on conflict (id) do update set n = (sparse.xmin = pg_current_xact_id()::xid)::int returning *;
rollback;

-- A cursor on tables with different keys

create table parent (a int, b int);
create table by_a (primary key (a)) inherits (parent);
create table by_both (primary key (b, a)) inherits (parent);
insert into parent values (1, 1), (2, 2);
insert into by_a values (1, 1), (2, 2);
insert into by_both values (1, 1), (2, 2);
begin;
declare c cursor for select * from parent for update;
move 2 from c;
update parent set b = 20 where current of c;
move 1 from c;
delete from parent where current of c;
move 3 from c;
update parent set b = 60 where current of c returning tableoid::regclass::text, *;
commit;
select tableoid::regclass::text, * from parent order by 1, 2;

-- Partitions that are chosen at run time, read backwards or searched for the nearest rows

create table spot (id int primary key, at point, weight float8) partition by range (id);
create table spot_0 partition of spot for values from (0) to (100);
create table spot_1 partition of spot for values from (100) to (200);
create table spot_2 partition of spot for values from (200) to (300);
insert into spot select n, point(n * 7 % 300, n % 11), (n * 7 % 300 - 150) / 4.0 from generate_series(0, 299) n;
create index on spot using gist (at);
create extension btree_gist;
create index on spot using gist (weight);
analyze spot;
select id from spot where id < (select 102) order by id desc limit 4;
select id from spot where id in ((select 250), (select 3)) order by id desc;
select id, at from spot order by at <-> point(150.2, 5.1) limit 5;
select id from spot where id >= 100 order by at <-> point(0.3, 0.1) limit 3 offset 1;
set enable_seqscan = off;
select weight from spot_1 order by weight <-> -0.3 limit 5;
select weight from spot order by weight <-> 0.1 limit 5;
select weight from spot_1 order by weight <-> 1e6 limit 2;
reset enable_seqscan;

-- A search for any of several arrays, in an analyzed table

create table tagged (id int primary key, words tsvector);
insert into tagged select n, ('common w' || n % 50)::tsvector from generate_series(1, 200) n;
create index on tagged using gin (words);
create extension pg_trgm;
create table named (name text);
insert into named select 'name ' || n from generate_series(1, 200) n union all select 'Rumpelstiltskin';
create index on named using gin (name gin_trgm_ops);
analyze tagged, named;
select id from tagged where words @@ any (array['w7', 'w8 & common', null]::tsquery[]) order by id;
select id from tagged where words @@ any (null::tsquery[]);
select name from named where name % 'Rumpelstilzchen';

-- A look-up by keys in a table whose own condition calls a program, below a limit

create function is_odd(n int) returns bool stable language plpgsql as $$ begin raise debug 'asked about %', n; return n % 2 = 1; end $$;
set enable_hashjoin = off;
select n, id from (values (1), (2), (3), (3), (777), (null)) v (n) left join tagged on id = n and is_odd(id) limit 9;
select n, id from (values (1), (2), (3), (7), (null)) v (n) join tagged on id = n and is_odd(id) and id * 3 <> n * n limit 9;
reset enable_hashjoin;

-- A length that no bit string can have
select pg_catalog."bit"(b'101', 2147483647, true);
