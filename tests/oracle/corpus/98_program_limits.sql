-- Definitions that change under those who use them, and the limits of programs.
create function once() returns int language plpgsql as 'begin drop function once(); return 1; end';
do $$begin perform once() from generate_series(1, 2); exception when internal_error then raise '%', rtrim(sqlerrm, '0123456789'); end$$;
select once();
select once();
create function once_sql() returns int language sql as 'drop function if exists once_sql(); select 1';
select once_sql();
create function renewed() returns int language plpgsql as $$begin create or replace function renewed() returns int language plpgsql as 'begin return 2; end'; return 1; end$$;
select renewed() from generate_series(1, 3);

create type mark as enum ('low', 'high');
create function mark_of(int) returns mark language sql immutable return case when $1 > 5 then 'high'::mark else 'low' end;
create cast (int as mark) with function mark_of(int);
create view marked as select 7::mark;
create table checked (n int check (n::mark = 'high'));
drop cast (int as mark);
select * from marked;
insert into checked values (7);
create cast (int as mark) with function mark_of(int);
select * from marked;
insert into checked values (8);
-- @differs: values are objects, which have no bytes to be read as another type's
create cast (date as float4) without function;

create table ruled (a int[], b int);
insert into ruled values ('{0}', 0);
update ruled set (a[1], b) = (1, 2);
create rule echo as on insert to ruled do also select new.b;
insert into ruled values ('{0}', 3);

create sequence turns;
create function counted() returns setof int8 language sql as $$select nextval('turns') from generate_series(1, 5)$$;
select counted() limit 1;
select currval('turns');
create function failing() returns int language plpgsql immutable as $$begin raise 'no'; end$$;
-- @differs: immutable calls are not evaluated while planning
select failing() from ruled where b < 0;
create procedure empty(out n int) language sql as 'select 1 where false';
-- @differs: 22004 in place of an internal error
call empty(null);
-- @differs: a domain's check cannot call built-in functions that wait
create domain drawn as int check (value < nextval('turns'));
select 1::information_schema.cardinal_number;
-- @differs: there are no shell types
create type shell;
-- @differs: a whole row is no index key
create index on ruled ((ruled));

create type pair as (x int, y int);
create table pairs (p pair);
create view xs as select x(p) as first from pairs;
alter type pair rename attribute x to z;
select * from xs;

create table stamped (id serial, seen int8);
create function see() returns trigger language plpgsql as $$begin new.seen := currval('stamped_id_seq'); return new; end$$;
create trigger see before insert on stamped for each row execute function see();
insert into stamped (seen) values (0), (0) returning *;
