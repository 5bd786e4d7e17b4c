-- Pulling sub-queries up, inlining WITH and reordering joins change no answer and raise no error.
create table t (id int primary key, a int);
insert into t values (1, 2), (2, 5);
create table u (x int);
insert into u values (1), (2), (3);

-- A row is written once, however many rows of a join match it.
update t set a = t.a + 1 from (select 2 as k from u) q where t.a = q.k returning t.*;
update t set a = t.a + 1 from u where t.id = 1 returning t.*;
delete from t using u where t.id = 2 returning t.*;
select * from t order by id;

-- The WHERE of a sub-query guards the conditions of the query around it.
create table ev (id int primary key, ref text);
insert into ev values (1, '5'), (2, 'abc');
create table k (id int primary key);
insert into k select generate_series(1, 600);
analyze k, ev;
select * from (select id, ref::int as n from ev where ref ~ '^[0-9]+$') q join k using (id) where n > 0;
with q as (select id, ref::int as n from ev where ref ~ '^[0-9]+$') select * from k join q using (id) where n > 0;
select k.id, n from k, lateral (select ref::int as n from ev where ref ~ '^[0-9]+$' and ev.id = k.id) q where n > 0;
select id from k where id in (select id from (select id, ref::int as n from ev where ref ~ '^[0-9]+$') q where n > 0 and q.id = k.id);
select * from (select id, ref::int as n from ev where ref ~ '^[0-9]+$') q where id = 2 and n > 0;
select id, (select count(*) from (select id, ref::int as n from ev where ref ~ '^[0-9]+$') q where n > 0 and q.id + 0 = k.id) from k order by 2 desc, 1 limit 2;
select * from k join (select ref from ev except select 'abc') q on ref::int = id where id = 5;
select * from (select ref from ev except select 'abc') q where ref::int = 5;

-- A left join whose condition can fail waits for the joins before it.
create table s (a int);
insert into s values (0), (1), (2), (5);
create table l (id int primary key, b int);
insert into l select g, g % 50 from generate_series(1, 2000) g;
analyze s, l;
select count(*) from s join l on l.b = s.a and l.b > 0 left join k on k.id = 10 / s.a;

-- What a sub-query computes is NULL where an outer join finds no row.
select s.a, q.* from s left join (select id, 7 as seven, coalesce(ref, '') as ref, id + 1 as next from ev) q on q.id = s.a order by 1;
select s.a, q.* from s left join (select id, id + 1 as next from ev) q on q.id = s.a order by 1;
select s.a, q.* from s left join lateral (select s.a as own, id from ev where id = s.a) q on true order by 1;
select s.a, q.* from s, lateral (select x, ref from u left join ev on ev.id = s.a where x < 3) q order by 1, 2;
select s.a, own, ref from s join (lateral (select s.a + 1 as own) q left join ev on ev.id = own) on true order by 1;
select * from (select 9 as n) q left join u on u.x = q.n;
select * from (select from u limit 2) q left join ev on ev.id = 9;

-- Each reader of a WITH query that is not materialized has its own rows.
with e as (select * from ev), w as not materialized (select * from e) select x.id, y.ref from w x join w y on y.id <> x.id order by 1;

-- EXISTS looks at its LIMIT only to see whether a row is left.
select a, exists (select 1 / 0 from ev where id = a limit 1), exists (select from ev where id = a limit 0), exists (select from ev where id = a offset 1) from s order by 1;
prepare limited (int) as select count(*) from s where exists (select from ev where id = a limit $1);
execute limited (1);
execute limited (0);
execute limited (null);
execute limited (-1);

-- NOT keeps NULL.
insert into s values (null);
select a from s where not (a > 1 or a in (0, 7)) order by 1;
select a from s where not (a <> all (array[1, null])) order by 1;
select a from s where not (a is null or not a between 1 and 2) order by 1;

-- A sub-query that leads its join gives each outer row once.
select count(*) from l where exists (select from s, u where s.a = l.id);
select count(*) from l where (id, b) in (values (1, 1), (1, 1), (2, 3), (null, 2));

-- A policy that shows all rows or none still hides them from a function.
create role r702;
create function allowed() returns bool language plpgsql stable as $$ begin return current_setting('r702.gate') = 'yes'; end $$;
create function peek(int) returns bool language plpgsql cost 0.001 as $$ begin raise exception 'saw %', $1; end $$;
create function peek_stably(int) returns bool language plpgsql stable cost 0.001 as $$ begin raise exception 'saw %', $1; end $$;
grant select on l, s to r702;
alter table l enable row level security;
create policy gate on l using ((select allowed()));
set role r702;
set r702.gate = 'no';
select count(*) from l where peek(b);
select count(*) from s join l on l.id = s.a where peek_stably(b);
select count(*) from s left join l on l.id = s.a and peek_stably(b);

-- A stable call is made anew for each execution.
reset role;
alter policy gate on l using (b < 3 or allowed());
set role r702;
prepare shown as select count(*) from s join l on l.id = s.a;
execute shown;
set r702.gate = 'yes';
execute shown;
reset role;
drop owned by r702;
drop role r702;

-- A condition that can fail enters no arm of an INTERSECT with an EXCEPT in it.
create table refs (ref text);
insert into refs values ('5'), ('abc');
select * from ((select ref from refs except select 'abc') intersect select ref from refs) q where ref::int = 5;
select * from (select ref from refs intersect (select ref from refs except select 'abc')) q where ref::int = 5;

-- EXPLAIN names the columns of a view of a set operation.
create view numbers with (security_barrier) as select ref from refs except select 'abc';
do $$ begin execute 'explain select * from s join numbers on ref::int = s.a where s.a = 5'; end $$;
