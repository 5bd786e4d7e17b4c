-- Functions and procedures in the language SQL: their checks, results, snapshots and clauses.
-- @exact
create table stock (id int primary key, label text, amount numeric(6,2) default 0);
insert into stock values (1, 'bolt', 1.5), (2, 'nut', 0.25), (3, 'washer', 0);

-- The last statement has to fit the result
create function bad() returns int language sql as '';
create function bad() returns int language sql as 'select label from stock';
create function bad() returns int language sql as 'select id, id from stock';
create function bad() returns int language sql as 'select from stock';
create function bad() returns int language sql as 'delete from stock';
create function bad() returns text language sql as 'show timezone';
create function bad() returns date language sql as $$ select '2020-01-01' $$;
create function bad() returns stock language sql as 'select id, label from stock';
create function bad() returns stock language sql as 'select *, 1 from stock';
create function bad() returns stock language sql as 'select id, label, true from stock';
create function bad() returns setof stock language sql as 'select now()';
create function bad(out a int, out b date) language sql as 'select 1, 2';
create function bad() returns table (a int, b int) language sql as 'select 1';
create function bad() returns int return true;
create procedure bad(inout a int) language sql as 'select now()';
create procedure bad(out a int) language sql as 'delete from stock';

-- Types that it cannot have, and faults in a body
create function bad() returns trigger language sql as 'select 1';
create function bad() returns cstring language sql as 'select 1';
create function bad(record) returns int language sql as 'select 1';
create function bad("any") returns int language sql as 'select 1';
create function bad() returns int language sql as 'selct 1';
create function bad() returns int language sql as 'select ''a'', ''b'' from nowhere';
create function bad() returns int language sql as $body$ select 1; select missing $body$;
create function bad() returns int language sql as E'select\n missing';
create function bad(int) returns int language sql as 'select $2';
create function bad(anyelement) returns int language sql as 'select from from';
create function late(anyelement) returns int language sql as 'select 1; select $1';
select late(7.6);
select late(now());
set check_function_bodies = off;
create function unchecked() returns int language sql as 'select 1; select id from nowhere';
create function made_inside() returns void language sql as 'create table inside (a int); insert into inside values (1)';
reset check_function_bodies;
create function ends() returns void language sql as 'select 1; commit';
select ends();
create function marks() returns void language sql as 'select 1; savepoint s';
select marks();
create function dumps() returns void language sql as 'copy stock to stdout';
select dumps();
create function cleans() returns void language sql as 'vacuum stock';
select cleans();
select unchecked();
-- @as18
select made_inside();

-- Results
create function first_label() returns varchar language sql as 'select label from stock order by id desc';
select first_label();
create function rounded(k int) returns int language sql as 'select amount from stock where id = k';
select k, rounded(k) from generate_series(0, 3) k order by 1;
create function item(k int) returns stock language sql as 'select id::int8, label, amount / 7 from stock where id = k';
select item(1), item(9), item(9) is null;
select * from item(2);
select * from item(9);
create function whole(k int) returns stock language sql as 'select s from stock s where id = k';
select (whole(3)).label;
create function pair(k int, out doubled int8, out text) language sql as 'select id * 2, label from stock where id = k';
select * from pair(2);
select to_json(pair(1));
create function loose() returns setof record language sql as 'select id, label from stock order by 1';
select loose();
select * from loose() as (n numeric, t text);
select * from loose() as (n int);
select * from loose() as (n int, d date);
create function nothing() returns void language sql as 'select 1; select id from stock';
select nothing() is null;
create function no_rows() returns setof void language sql as 'select 1; select id from stock';
select count(*) from no_rows();
create function first_only() returns int language sql as 'select 6 / (2 - n) from generate_series(1, 3) n';
select first_only();
create function many(n int) returns setof text strict language sql as 'select 1; select md5(g::text) from generate_series(1, n) g';
select count(*), min(m) from many(5000) m;
select count(*) from many(null);
create function shadowed(id int) returns int8 language sql as 'select count(*) from stock where id = id and id > shadowed.id';
select shadowed(1);
create function fails(n int) returns int language sql as 'select 1; select 1 / n; select 2';
select fails(0);
create function outer_fails() returns int language sql as 'select fails(id - 2) from stock; select 1';
select outer_fails();

-- What a function sees of the statement that calls it
create table tally (n int8);
create function seen() returns int8 language sql as 'select count(*) from tally';
create function seen_stable() returns int8 stable language sql as 'select count(*) from tally';
create function seen_through() returns int8 stable language sql as 'select 1; select seen_stable() * 100 + seen()';
insert into tally select seen() from generate_series(1, 3) returning n;
insert into tally select seen_stable() from generate_series(1, 3) returning n;
insert into tally select seen_through() from generate_series(1, 2) returning n;
create function grow() returns int8 language sql as 'insert into tally values (-1); select count(*) from tally';
-- @simple
select grow(), seen_stable(), (select count(*) from tally) from tally order by 1;
create function raise_all() returns numeric language sql as 'update stock set amount = amount + 1 returning 0';
-- @simple
select raise_all();
select * from stock order by id;
insert into stock values (4, 'pin', grow()) returning amount, grow();
update stock set amount = grow() where id = 4 returning amount;
delete from stock where id = 4 returning grow();
select count(*) from tally;
create function writes() returns void stable language sql as 'delete from tally';
select writes();
create function locks() returns int immutable language sql as 'select id from stock for share';
select locks();
create function sets() returns void stable language sql as 'set work_mem = 100';
select sets();
create function defines() returns void stable language sql as 'create table inside (a int)';
select defines();
begin read only;
select grow();
rollback;
create function repeats() returns void language sql as 'insert into stock values (1)';
select repeats();

-- Deferrable keys of the caller are checked when the caller ends
create table places (id int primary key, place int unique deferrable);
insert into places values (1, 1), (2, 2), (3, 3);
update places set place = place + 1 + 0 * grow();
update places set place = 0 * grow();
insert into places select 7, 0 * grow() + g from generate_series(20, 21) g on conflict (id) do update set place = 30;

-- A table that a calling statement uses
create function empties() returns int language sql as 'truncate tally; select 1';
select empties() from tally;
insert into tally values (empties());
create function drops() returns int language sql as 'drop table tally; select 1';
select drops() from tally;
create function widens() returns int language sql as 'alter table stock add more int; select 1';
update stock set amount = widens();
begin;
declare open_one cursor for select * from tally;
truncate tally;
rollback;
select empties();

-- SET clauses
create function zoned() returns text language sql set timezone = 'Asia/Tokyo' as $$ select timestamptz '2020-01-01 00:00Z'::text $$;
select zoned(), current_setting('timezone') = 'Asia/Tokyo';
create function local_inside() returns text language sql set work_mem = '1MB' as $$ set local work_mem = '2MB'; select current_setting('work_mem') $$;
create function set_inside() returns text language sql set work_mem = '1MB' as $$ set work_mem = '3MB'; select current_setting('work_mem') $$;
set work_mem = '5MB';
begin;
select local_inside();
show work_mem;
select set_inside();
show work_mem;
rollback;
show work_mem;
create schema north;
create table north.tally as select 1 as n;
create function seen_north() returns int8 language sql set search_path = north as 'select public.seen()';
select seen(), seen_north(), seen();
create function blind() returns int8 language sql set search_path = '' as 'select count(*) from tally';

-- SECURITY DEFINER
create role routine_keeper;
create role routine_guest;
grant select on stock to routine_keeper;
create function as_keeper() returns text security definer language sql as 'select current_user || count(*)::text from stock';
create function beyond_keeper() returns int8 security definer language sql as 'select count(*) from tally';
create function escapes() returns void security definer language sql as 'reset role';
create function escapes_too() returns text security definer language sql as $$ select set_config('session_authorization', session_user, true) $$;
alter function as_keeper owner to routine_keeper;
alter function beyond_keeper owner to routine_keeper;
select beyond_keeper();
set role routine_guest;
select as_keeper(), current_user;
select first_label();
select escapes();
select escapes_too();
select current_user;
reset role;

-- Maintenance runs an owner's functions as that owner
create function who() returns text language sql as $$ set work_mem = '7MB'; select current_user::text $$;
create materialized view whose as select who() with no data;
alter materialized view whose owner to routine_keeper;
refresh materialized view whose;
select *, current_setting('work_mem') from whose;
create or replace function who() returns text language sql as $$ reset role; select '' $$;
refresh materialized view whose;
create or replace function who() returns text language sql as $$ create temp table stock (a int); select '' $$;
refresh materialized view whose;
create or replace function who() returns text language sql as $$ prepare left_behind as select 1; select '' $$;
refresh materialized view whose;
create or replace function who() returns text language sql as $$ listen somewhere; select '' $$;
refresh materialized view whose;
create function peeks(int) returns int8 immutable language sql as 'select $1 + count(*) from tally';
alter table places owner to routine_keeper;
-- @differs18: the same error, whose context says "during inlining" in 18
create index on places (peeks(id));
begin;
-- @differs18: the same error, whose context says "during inlining" in 18
create index on places (peeks(id));
rollback;
-- @differs18: the same error, whose context says "during inlining" in 18
create unique index on stock (peeks(id % 10));
insert into stock values (11);
insert into stock values (14);
select label from stock where peeks(id % 10) = 2;
drop owned by routine_keeper;
drop role routine_keeper, routine_guest;

-- Procedures
create procedure restock(k int, inout total numeric default 1, out ignored text) language sql as 'select 1, 2';
create procedure restock(k int, out name text, inout total numeric default 1) language sql as 'update stock set amount = amount + total where id = k returning label, amount';
call restock(1, null);
call restock(total => 2.5, k => 2, name => null);
call restock(rounded(1) - 1, null, 2 * 3);
call restock(1);
call restock((select 1), null);
call restock(1, null, 1e6);
call rounded(1);
select restock(1);
create procedure quiet() begin atomic insert into tally values (5); select 1; end;
call quiet();
create procedure twice() language sql as 'call quiet(); call quiet()';
call twice();
table tally;
create procedure bad() language sql as 'call restock(1, null)';
do language sql 'select 1';
do language klingon 'select 1';
