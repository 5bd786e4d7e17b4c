-- Functions in FROM and in select lists, inlining, and how often functions are called.
-- @exact
create table stop (id int primary key, line text, km numeric(4,1));
insert into stop select i, 'L' || i % 2, i * 1.5 from generate_series(1, 6) i;
create function stops(l text) returns setof stop language sql stable as $$ select * from stop where line = l order by id $$;
create function first_stop(l text) returns stop language sql as $$ select * from stop where line = l order by id $$;
create function upto(n int) returns setof int language plpgsql as $$ begin for i in 1..n loop return next i; end loop; end $$;
create function squares(n int) returns table (root int, square int8) language sql immutable as $$ select i, i * i from generate_series(1, n) i $$;
create function split(n int, out tens int, out int) language sql as $$ select n / 10, n % 10 $$;
create function named(out answer int) language sql as $$ select 42 $$;
create function loose() returns setof record language sql stable as $$ select 1, 'a'::text $$;
select * from stops('L1');
select s::text, pg_typeof(s)::text from stops('L0') s where km > 4;
select * from stops('L1') with ordinality s (a, b);
select * from first_stop('L0');
select * from first_stop('none');
select (first_stop('L1')).*, (first_stop('L0')).km;
select (stops('L1')).id, upto(2);
select upto(upto(2));
select u, u.u from upto(2) u;
select * from upto(0);
select squares(2);
select (squares(2)).*;
select * from squares(3) where square > 1;
select * from squares(2) a, squares(a.root) b order by 1, 3;
select id, root from stop left join squares(id - 4) on true order by 1, 2;
select id, (select sum(square) from squares(id)) from stop order by 1;
select id from stop where exists (select from squares(id) where square = 25) order by 1;
select a.id, count(*) from stop a, stops(a.line) b where b.id < a.id group by 1 order by 1;
select * from rows from (upto(3), squares(1), split(47), loose() as (n int, t text)) with ordinality;
select *, split(12), (split(34)).column2 from split(56);
select *, x from named() x;
select * from loose() as (n int8, t varchar(3));
select loose();
select * from loose();
select * from loose() x (n, t);
select * from loose() as (n int, n text);
select * from loose() as (n int, t anyelement);
select * from loose() as (n int, t nothing);
select * from loose() with ordinality as (n int, t text);
select * from rows from (loose(), loose()) as (n int, t text);
select * from rows from (loose() as (n int, t text)) as (n int, t text);
select (loose()).n;
select (loose()).*;
select * from stops('L1') as (n int);
select * from squares(1) as (a int, b int8);
select * from upto(1) as (n int);
select * from upto(1) u (a, b);
select * from squares(1) s (a, b, c);
select * from upto(1), upto(2);
select * from upto(upto(1));
select * from upto(id), stop;
select * from stop right join upto(id) on true;
select * from stop, upto(max(id));
select * from upto((row_number() over ())::int);
select * from upto(1) u for update of u;
select (split(1)).hundreds;
select (first_stop('L1')).height;
select (named()).answer;
select 1 where upto(2) = 1;
select case when true then upto(2) end;
select coalesce(upto(2), 1);
select sum(upto(2));
select sum((select upto(1))), max((select rank() over () from upto(1)));
select 1 limit upto(1);
select 1 having upto(1) = 1;
select 1 from stop a join stop b on a.id = upto(1);
update stop set km = upto(1);
delete from stop returning upto(1);
values (upto(1));
create table bad (n int default upto(1));
create table bad (n int check (n = upto(1)));
create view numbered as select * from rows from (stops('L0'), upto(1)) with ordinality;
alter table stop add note text;
select * from numbered;
alter table stop drop km;
drop function upto;
-- Inlining keeps what a call means
create sequence ticket;
create function doubled(int8) returns int8 language sql as $$ select $1 + $1 $$;
-- @simple
select doubled(nextval('ticket')), doubled(doubled(nextval('ticket')));
create function or_zero(int) returns int language sql strict as $$ select coalesce($1, 0) $$;
create function left_one(int, int) returns int language sql strict as $$ select $1 $$;
select or_zero(null), left_one(1, null), left_one(1, 2);
create function fact(n int) returns int language sql as $$ select case when n < 2 then 1 else n * fact(n - 1) end $$;
select fact(id) from stop order by id;
create function ratio(int, int) returns int language sql as $$ select $1 / $2 $$;
select ratio(id, id - 1) from stop;
select ratio(2147483647, id) + 1 from stop;
create function shadow(id int) returns setof int language sql stable as $$ select id from stop where id > shadow.id $$;
select * from shadow(4);
create function has_id(stop, int) returns bool language sql as $$ select $1.id = $2 $$;
create function wanted() returns int language plpgsql stable as $$ declare n int := 3; begin return n; end $$;
create function code(text) returns text language sql immutable as $$ select lower($1) $$;
create index on stop (code(line));
set enable_seqscan = off;
set enable_bitmapscan = off;
explain (costs off) select km from stop where has_id(stop, 2);
explain (costs off) select km from stop where id = wanted();
select km from stop where id = wanted();
select id from stop where code(line) = 'l1' order by id;
reset enable_seqscan;
reset enable_bitmapscan;
drop index stop_code_idx;
prepare halved (int) as select ratio($1, 2);
execute halved(8);
create or replace function ratio(int, int) returns int language sql as $$ select $2 $$;
execute halved(8);
drop function ratio;
-- How often, and in which order
create function seen(n int) returns int language plpgsql as $$ begin raise notice 'seen %', n; return n; end $$;
-- @simple
select seen(id) from stop limit 2;
-- @simple
select seen(id) from stop limit 1 offset 2;
-- @simple
select seen(id) from stop limit 0;
-- @simple
select seen(id) from stop order by km desc limit 2;
-- @simple
select seen(-id) from stop where seen(id) % 2 = 0 limit 2;
-- @simple
select id from stop where seen(id) > 0 and line = 'L0';
-- @simple
select seen(7), seen(7) from stop where id < 3;
-- @simple
select case when id = 2 then seen(id) end, coalesce(id, seen(0)) from stop;
-- @simple
select exists (select from stop where seen(id) = 2);
-- @simple
select exists (select seen(id) from stop);
-- @simple
select (select seen(1)) from stop;
-- @simple
select (select seen(s.id)) from stop s limit 2;
-- @simple
select n, n from (select seen(id) n from stop where id < 3) s where n > 1;
-- @simple
select count(*) from (select seen(id) from stop where id < 3) s;
-- @simple
with c as (select seen(id) n from stop) select * from c limit 1;
-- @simple
select seen(1) union all select seen(2) limit 1;
-- @simple
select * from (values (seen(1)), (seen(2))) v limit 1;
-- @simple
select seen(upto(3)) limit 2;
-- @simple
select upto(seen(id)) from stop limit 2;
-- @simple
select sum(seen(id)), sum(seen(id)) from stop where id < 3;
-- @simple
select seen(id) from stop where id < 3 order by seen(id);
-- @simple
select seen(id % 2) from stop where id < 4 group by 1 order by 1;
-- @simple
select id, (select max(n + id) from seen(5) n) from stop where id < 4;
-- @simple
select n from stop, seen(id) n limit 2;
-- @simple
select seen(2) between 1 and 3, seen(3) in (1, 2, 3), nullif(seen(4), 0);
-- @simple
select (split(seen(12))).*;
-- @simple
select 1 from stop limit seen(1);
-- @simple
select 1 from stop order by km limit seen(1);
-- @simple
select nextval('ticket') from stop limit 2;
-- @simple
select nextval('ticket');
-- @simple
select seen(id) from stop where seen(id) < 3 for update;
create function peek(n int) returns bool language plpgsql stable cost 0.001 as $$ begin raise notice 'peek %', n; return true; end $$;
create view open_stop with (security_barrier) as select id from stop join (values (2), (8)) v (n) on id = n;
-- @simple
select * from open_stop where peek(id);
-- @simple
select n from (values (2)) v (n) where exists (select from open_stop where peek(id) and id + 0 = n);
select * from open_stop where 1 / (id - 1) = 1;
create table queue (n int primary key);
create function next_place() returns int language sql as $$ select coalesce(max(n), 0) + 1 from queue $$;
insert into queue values (next_place()), (next_place()) returning n;
insert into queue select next_place() from generate_series(1, 3) returning n;
alter function next_place stable;
insert into queue select next_place() from generate_series(1, 2);
begin;
declare c cursor for select seen(id) from stop;
fetch 2 from c;
commit;
update stop set km = 1 where seen(id) = 2;
update stop set km = seen(id) where id = 2 returning seen(-id);
update stop set id = seen(7) where id = 6;
delete from stop where id = 7 and seen(id) > 0;
-- Stars in VALUES
create view spread as select v.* from queue q, lateral (values (q.*, 0), ((split(n)).*)) v where n = 1;
alter table queue add extra int;
select * from spread;
select * from queue q, lateral (values (q.*), (1)) v;
