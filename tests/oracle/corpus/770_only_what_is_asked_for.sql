-- A row that nobody asks for makes no call and raises no error, and one that is asked for does.
create table few (id int primary key, a int, b int);
insert into few select g, g % 6, g % 4 from generate_series(0, 11) g;
create table many (id int primary key, a int);
insert into many select g, g % 9 from generate_series(0, 59) g;
analyze few, many;
create table calls (site int, value int);
create function note(int, int) returns int language plpgsql as $$ begin insert into calls values ($1, $2); return $2; end $$;
create function checked(int) returns int immutable language plpgsql as $$ begin if $1 = 40 then raise 'forty'; end if; return $1; end $$;

-- What may fail stays behind the correlation that guards it
select o.id, (select count(*) from few l join lateral (select 100 / (t.a - 4) q, t.a from few t where t.a = o.id and t.a = nullif(l.id, 4)) s on l.b = s.a where not ((l.b = 7 or s.q = 1) and s.q = 6)) from few o order by 1;
select count(*) from few o where o.b > all (select t.b from few t where t.a = nullif(o.id, 4) and 100 / (t.a - 4) <> 1);
select o.id, s.q from few o left join lateral (select 100 / (t.a - 4) q from few t where t.id = nullif(o.id, 4) and t.id < 7) s on true order by 1;

-- A materialized WITH query computes all its columns
with w as materialized (select id, 100 / id q from few) select count(*) from w where id > 2;
with w as materialized (select id, 100 / id q from few) select sum(q) from w where id > 2;
with w as materialized (select a, 100 / min(id) q from few group by a) select sum(a) from w;
with w as materialized (select id, 100 / id q from few where id > 0) select count(*) from w where id > 2;

-- A correlation that constants make void does not have a sub-query run again
select sum((select count(note(1, t.id)) from (select max(x.id) id from few x where x.b = o.b and 5 + 0 = 0) t)) from few o;
select sum((select sum(note(2, t.id)) from few t where t.b = o.b or coalesce(abs(2), t.a) > 1)) from few o;
select sum((select sum(note(3, t.id)) from few t where t.b = coalesce(1, o.b))) from few o;
select sum((select sum(note(4, t.id)) from few t where t.b = case when 1 > 2 then o.b else 2 end)) from few o;
select sum((with w as (select note(5, t.id) x from few t where t.b = o.b or 5 = 5) select sum(x) + o.id from w)) from few o;
select sum((select sum(note(6, t.id)) from few t where t.b = o.b or 5 = 6)) from few o;
with gone as (delete from calls returning *) select site, count(*), sum(value) from gone group by 1 order by 1;

-- A sub-query that names only a query further out runs once for each row of that query
select sum((select sum(t.id + (select note(1, o.id))) from few t)) from few o;
select sum((select count(*) from few t where t.a in (select note(2, x.a) from few x where x.b = o.b) or t.id = 0)) from few o;
select sum((select sum(t.id + (select sum(u.id + (select note(3, o.id))) from few u where u.a = t.a)) from few t)) from few o;
select sum((select sum(case when t.id > 99 then (select note(4, o.id)) end) from few t)) from few o;
select sum((select sum(t.id + exists (select from few x where note(5, x.id) >= o.id)::int) from few t)) from few o;
with gone as (delete from calls returning *) select site, count(*), sum(value) from gone group by 1 order by 1;

-- ANY and ALL read their rows as far as some value needs them
select id, id < any (select note(1, id) from many) from few order by 1;
select id, id > all (select note(2, id) from many) from few order by 1;
select id, id <> all (select note(3, id) from many) from few order by 1;
with w as materialized (select note(4, id) x from many) select id, id <= any (select x from w) from few order by 1;
with gone as (delete from calls returning *) select site, count(*), sum(value) from gone group by 1 order by 1;
select id, id <= any (select id + 0 / (id - 40) from many) from few order by 1;
select id, id + 40 <= any (select id + 0 / (id - 40) from many) from few order by 1;
select id, id <= any (select checked(id) from many) from few order by 1;
select id, exists (select from many where checked(many.id) >= few.id) from few order by 1;
select id, id < any (with recursive r (n) as (select 1 union all select n + 1 from r) select n from r) from few order by 1;
select id, id < any (select nullif(a, 2) from many where id < 9) from few order by 1;

-- The values of other rows of a window
select id, lag(100 / (id - 11)) over (order by id), lead(100 / id) over (order by id) from few order by 1;
select id, lag(id, 1, 100 / (id - 3)) over w, lag(a + b, b, -1) over w, lag(a + 1, null, 5) over w from few window w as (order by id) order by 1;
select id, first_value(100 / (id - 3)) over (order by id) from few order by 1;
select id, lag(100 / (id - 5)) over (order by id) from few order by 1 limit 3;
select id, lag(100 / (id - 5)) over (order by id) from few order by 1;
select id, lag(coalesce(nullif(a, 1), 7) + 1) over (partition by b order by id) from few order by 1;
select id, lead(note(1, id), 2, note(2, a)) over (order by id) from few order by 1;
select id, first_value(note(3, id)) over w, last_value(note(4, id)) over w, nth_value(note(5, id), 3) over w from few window w as (order by id) order by 1;
select id, lag(note(6, id)) over (order by id) from few order by 1 limit 3;
with gone as (delete from calls returning *) select site, count(*), sum(value) from gone group by 1 order by 1;

-- An equality with a value reaches a sub-query with effects, also below an outer join
select * from few f left join (select id, note(1, a) from many) s on s.id = f.id where f.id = 3;
select * from few f join (select id, note(2, a) from many) s on s.id = f.id where f.id = 1 + 2;
select * from few f left join few g on g.id = f.id left join (select id, note(3, a) from many) s on s.id = g.id where f.id = 3;
select f.id, s.id from few f left join (select id, note(4, a) from many where id < 3) s on s.id = f.a where coalesce(s.id, 0) = 0 order by 1;
with gone as (delete from calls returning *) select site, count(*), sum(value) from gone group by 1 order by 1;

-- A set-returning SQL function below a limit
create function quotients() returns setof int language sql as 'select 100 / (g - 5) from generate_series(1, 9) g';
select quotients() limit 2;
select quotients();
select * from quotients() limit 2;

-- An ANY that goes on later still reads the rows as they were
create table long (id int primary key, a int);
insert into long select g, g from generate_series(1, 3000) g;
with done as (update long set a = -1 where id % 500 = 0 and (id <= any (select a from long) or id = 0) returning id) select count(*), sum(id) from done;
begin;
declare later scroll cursor for select g, g <= any (select a from long) from generate_series(1, 3001, 999) g;
fetch 1 from later;
delete from long;
fetch all from later;
fetch first from later;
fetch last from later;
rollback;
-- A match with a fixed pattern cannot fail, and any other one can.
create table entity (id int primary key, name text);
create table attribute (id int primary key, entity int, value text);
insert into entity values (1, 'a'), (2, 'b');
insert into attribute values (1, 1, 'x'), (2, 2, 'y');
select e.id from entity e join attribute a on a.entity = e.id where e.name like 'a%' or a.value like 'y%' order by 1;
select e.id from entity e left join attribute a on a.entity = e.id where e.name ilike '%A%' or a.value ~ 'z' or a.value !~* a.value order by 1;
select id from entity e where id in (select entity from attribute a where a.id = e.id and a.value like 'x%');
select id from entity e where id not in (select entity from attribute a where a.id = e.id and a.value not like e.name);
select e.id, s.m from entity e, lateral (select value like 'x%' m from attribute a where a.entity = e.id) s order by 1;
select lag(name like 'a%') over (order by id) from entity order by id;
select name ~ 'a' from entity order by id for update skip locked;
select lead(~id) over (order by id) from entity order by id;
