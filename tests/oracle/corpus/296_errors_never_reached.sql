-- A row that nobody asks for raises no error.
create table a (id int primary key, x int);
create table b (id int primary key, y int, a_id int);
insert into a select g, 5 - g from generate_series(1, 9) g;
insert into b select g, g, g from generate_series(1, 9) g;
create index on b (a_id);
set enable_hashjoin = off;
set enable_sort = off;
-- Beyond a limit.
select 10 / x from a limit 4;
select 10 / x from a limit 5;
select id from a where 10 / x > 2 limit 3;
select id from a where 10 / x > 2 limit 4;
select 10 / x from a limit 2 offset 2;
select 10 / x + y from a join b using (id) limit 4;
select 10 / x + y from a join b using (id) limit 5;
select 10 / x + y from a left join b using (id) order by id limit 4;
select a.id from a join b on a.id = b.id and y * 10 / x > 0 limit 4;
select a.id from a join b on a.id = b.id and y * 10 / x > 0 limit 5;
select a.id, y from a left join b on b.id = 8 / x order by a.id limit 4;
select a.id, q from a, lateral (select y * 10 / x as q from b where b.id = a.id offset 0) s order by a.id limit 4;
select a.id, q from a, lateral (select y * 10 / x as q from b where b.id = a.id offset 0) s order by a.id limit 5;
select a.id, q from a left join lateral (select y * 10 / x as q from b where b.id = a.id offset 0) s on true order by a.id limit 4;
select (select y from b where b.id = a.id or (a.id = 3 and b.id = 1)) from a limit 2;
select (select y from b where b.id = a.id or (a.id = 3 and b.id = 1)) from a limit 3;
select generate_series(1, 4 / x) from a limit 4;
select 10 / (5 - g) from generate_series(1, 9) g limit 4;
select 10 / x from a union all select 1 limit 4;
select v::int from (values ('1'), ('2'), ('x')) t (v) limit 2;
with w as materialized (select 10 / x as q from a) select q from w limit 4;
with w as materialized (select 10 / x as q from a) (select q from w limit 4) union all select count(*) from w;
-- A write is done whole, however few of its rows are read.
with w as (insert into b select id + 10, 10 / x from a returning y) select (select y from w limit 1) from a limit 1;
select count(*) from b;
-- Behind the row that decides a sub-query.
select exists (select from a where 10 / x > 0);
select exists (select from a where 10 / x > 10);
select id, (select a.id from a where a.id >= b.id and 10 / x > 0 order by a.id limit 1) as found from b where id < 4 order by id;
select id, exists (select from a where a.id >= b.id and 10 / x > 0) from b where id < 4 order by id;
select (select 10 / x from a);
-- Behind what a cursor fetches.
begin;
declare c cursor for select 10 / x + y from a join b using (id);
fetch 2 c;
fetch 2 c;
fetch 1 c;
rollback;
begin;
declare c cursor for select a.id from a join b on a.id = b.id and y * 10 / x > 0;
fetch 4 c;
fetch 1 c;
rollback;
begin;
declare c cursor for select 10 / x from a limit 3;
fetch all c;
rollback;
reset all;
-- In the right side of a join whose left side has no rows.
select * from unnest('{}'::int[]) u left join (select sum(10 / x) from a) s on true;
select * from generate_series(1, 0) g left join (select 10 / x as q from a offset 0) s on q = g;
select * from unnest('{1}'::int[]) u left join (select sum(10 / x) from a) s on true;
-- In what is joined to a part that a constant leaves empty.
select * from (select sum(10 / x) from a) s, b, lateral (select y + 1 from a where null) e;
select * from (select id from b where false) e left join (select sum(10 / x) from a) s on true;
select * from b join (select sum(10 / x) from a) s on false;
select count(*) from b left join (select id from a where false) e on true;
-- Of two writes that fail, the one that is read first is named.
with v as (insert into a values (null, 1) returning *), w as (insert into b values (null, 1) returning *) select from v, w;
with v as (insert into a values (null, 1) returning *), w as (insert into b values (null, 1) returning *) select from w, v;
-- The only arm of a UNION ALL that is left gives the rows its modifiers.
create table m (v varchar(5), w varchar(7), n int);
select v from m union all select w from m where null;
select w from m where n = 1 and false union all select v from m;
select * from (select v from m union all select w from m where false) s;
select v from m union all select w from m where false order by 1;
select v from m union all select w from m where case 1 when 2 then true else 1 = 0 end;
select v from m union all select w from m where 1 = 1;
select v from m union all select w from m where now() is null;
select v from m union select w from m where false;
select v from m union all select w from m where false union all select v from m;
select v, n from m union all select w, 1.0 from m where false;
select '10:00'::time(0) union all select '1999-12-31 23:59:59.5'::timestamp::time from m where null;
