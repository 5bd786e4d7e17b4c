-- A rewrite or a change of strategy alters no answer, error or effect.
-- The tables are large enough for the executor to change its strategy amid a statement.
create table shop (id int primary key, town text, zip int);
create table sale (id int primary key, shop int, item int, amount int);
insert into shop select g, 'none', 0 from generate_series(1, 200) g;
insert into sale select g, g % 200 + 1, g % 7, (g * 37) % 101 from generate_series(1, 2000) g;
create table sent (id int, body text);
create function send(int, text) returns int language sql as $$ insert into sent values ($1, $2) returning id $$;
create table config (prefix text);
insert into config values ('p');
create sequence drawn;

-- A WITH query that depends on the outer row, under an aggregate that is computed for all keys
select sum(id * total) from (select id, (with own as (select * from sale where shop = s.id) select sum(amount) from own where amount = (select max(amount) from own o where o.item = own.item)) total from shop s) q;
select sum(id * total) from (select id, (with own as materialized (select * from sale where shop = s.id), more as materialized (select * from own) select sum((select count(*) from more m where m.item = own.item and m.amount < own.amount + 200)) from own) total from shop s) q;
select sum(id * total) from (select id, (with own as materialized (select * from sale where shop = s.id) select sum((select min(amount) from own o where o.item = g)) from generate_series(0, 6) g) total from shop s) q;
select sum(s.id * l.total) from shop s, lateral (with own as materialized (select * from sale where shop = s.id) select sum((select max(amount) from own o where o.item = own.item)) total from own) l;

-- The same below an index condition, a hashed IN and an EXISTS
select sum(id * total) from (select id, (with own as materialized (select s.id * 5 as last) select sum((select count(*) from sale where id <= (select last from own) and item = g)) from generate_series(0, 1) g) total from shop s where id <= 60) q;
select sum(id * total) from (select id, (with own as materialized (select item from sale where shop = s.id and amount > 70) select count(*) from generate_series(0, 6) g where g in (select item from own)) total from shop s) q;
select sum(id * total) from (select id, (with own as materialized (select item from sale where shop = s.id and amount > 70) select count(*) from generate_series(0, 6) g where exists (select from own where item = g)) total from shop s) q;

-- Each round of a recursion has other rows
with recursive r (n) as (select 1 union all (with last as materialized (select n from r) select (select max(n) from last) + 1 from last where (select count(*) from last l where l.n = last.n) = 1 and n < 300)) select count(*), sum(n) from r;

-- A WITH query that has effects and depends on no outer row is computed once
select count(distinct v) from (select (with d as (select nextval('drawn') n) select n + 0 * s.id from d) v from shop s) q;
select currval('drawn');
select count(distinct l.v) from shop s, lateral (with one as materialized (select 1 k), d as (select nextval('drawn') + k n from one) select n + 0 * s.id v from d) l;
select count(distinct v) from (select (with d as (select nextval('drawn') + 0 * s.id n) select n from d) v from shop s) q;

-- A WITH query with effects is read only as far as it is needed
select setval('drawn', 1);
with d as (select id, nextval('drawn') from sale order by id) select count(*) from generate_series(1, 3000) g where (select 1 from d where d.id = g % 500 + 1 limit 1) = 1;
select currval('drawn');

-- A call with a sub-query among its arguments waits for ORDER BY and LIMIT
select send(id, (select prefix from config)) from sale order by amount, id limit 3;
select count(*) from sent;
select send(id, (select town from shop where id = sale.shop)) from sale order by amount, id limit 2 offset 1;
select count(*) from sent;
select (select send(sale.id, 'x')) from sale order by amount desc, id limit 2;
select count(*) from sent;
select id, nextval('drawn') + (select 0 from config) from sale where id < 5 order by amount desc;

-- With ORDER BY it also waits for DISTINCT ON
truncate sent;
select distinct on (item) item, send(id, 'ordered') from sale order by item, amount desc, id;
select distinct on (item) item, send(id, 'limited') from sale order by item, id limit 2;
select count(*) from (select distinct on (item) send(id, 'unordered') from sale where id <= 20) q;
select body, count(*) from sent group by body order by body;

-- All grouping sets see one value of a volatile key or argument
truncate sent;
select item, sum(send(id, 'argument')), count(send(id, 'passed')) filter (where send(id, 'filter') > 15), array_agg(distinct send(item, 'sorted') order by send(item, 'sorted')) from sale where id <= 20 group by rollup (item) order by item;
select count(*) from (select send(item, 'key'), shop from sale where id <= 20 group by rollup (1, 2)) q;
select body, count(*) from sent group by body order by body;
select count(distinct total) from (select sum(part) total from (select grouping(item) level, sum((random() * 1000)::int) part from sale group by rollup (item)) parts group by level) q;

-- An array is computed whole, and a row only as far as it decides a comparison
truncate sent;
select 1 = any (array[send(1, 'array'), send(2, 'array')]), (send(1, 'row'), send(2, 'row')) < (2, 0);
select body, count(*) from sent group by body order by body;
select count(*) from sale where (item, 7 / item) > (1, 0) and id <= 20;

-- A sub-query and a costly function that would fail for another row wait for the limit
select id, (select 100 / (sale.id - 1) from config) from sale order by amount desc, id limit 2;
create function share(int) returns int language plpgsql stable as $$ begin return 100 / ($1 - 1); end $$;
select id, share(id) from sale order by amount desc, id limit 2;

-- The sub-query of a row assignment runs once for each row
create table place (town text, zip int);
insert into place select 't' || g, g from generate_series(1, 50) g;
update shop set (town, zip) = (select town, zip from place where shop.id > 0 order by random() limit 1);
select count(*) from shop where town <> 't' || zip;
update shop set (zip, town) = (select zip, town collate "POSIX" from place order by random() limit 1);
select count(*), count(distinct zip) from shop where town = 't' || zip;
truncate sent;
update shop set (town, zip) = (select 'a', send(shop.id, 'update')) where id <= 3;
merge into shop using (values (1), (2)) v (id) on shop.id = v.id when matched then update set (zip, town) = (select send(v.id, 'merge'), 'b');
insert into shop values (1), (2) on conflict (id) do update set (town, zip) = (select 'c', send(excluded.id, 'conflict'));
create view shops as select * from shop;
update shops set (town, zip) = (select 'd', send(shops.id, 'view')) where id <= 2;
create table region (id int, town varchar(5), zip bigint) partition by range (id);
create table north partition of region for values from (0) to (10);
create table south partition of region for values from (10) to (20);
insert into region values (1), (11);
update region set (town, zip) = (select 'e', send(region.id, 'partition'));
select body, count(*) from sent group by body order by body;

-- Also if the row is wide
do $$ begin execute (select format('create table wide (%s)', string_agg(format('c%s int', g), ', ')) from generate_series(1, 200) g); end $$;
insert into wide (c1) values (1), (2);
truncate sent;
update wide set (c2, c199) = (select send(c1, 'wide'), 7);
select count(*) from sent;

-- So does that of a comparison of rows
truncate sent;
select count(*) from shop where id <= 4 and (id, id) = (select send(shop.id, 'equal'), shop.id);
select count(*) from shop where id <= 4 and (id, id) <> (select send(shop.id, 'unequal'), shop.id);
select count(*) from shop where id <= 4 and (id, id) <= (select send(shop.id, 'ordered'), shop.id);
select count(*) from shop where (id, id + 1) = (select send(1, 'once'), 2);
select count(*) from shop a join shop b on b.id = a.id + 1 where a.id <= 4 and (a.id, b.id) = (select send(1, 'joined'), 2);
select body, count(*) from sent group by body order by body;

-- Rows that no outer row asks for cannot fail
create table question (id int primary key, kind text);
create table reply (id int primary key, question int, value text);
insert into question select g, case when g = 200 then 'text' else 'number' end from generate_series(1, 200) g;
insert into reply select g, g % 200 + 1, case when g % 200 = 199 then 'yes' else g::text end from generate_series(1, 2000) g;
select sum((select sum(value::int) from reply where question = q.id)) from question q where kind = 'number';
select sum((select count(*) from reply where question = q.id and value::int > 1000)) from question q where kind = 'number';
select sum(cardinality(array(select id from reply where question = q.id and value::int > 1000))) from question q where kind = 'number';
select sum((select count(*) from reply where question = q.id and value::int = q.id + 199)) from question q where kind = 'number';
create function number(text) returns int language plpgsql stable as $$ begin if $1 = 'yes' then raise 'no number'; end if; return $1; end $$;
select sum((select sum(number(value)) from reply where question = q.id)) from question q where kind = 'number';
select sum(cardinality(array(select id from reply where question = q.id and number(value) > 1000))) from question q where kind = 'number';

-- Those that an outer row does ask for fail as always
select sum((select sum(value::int) from reply where question = q.id)) from question q;

-- A window's FILTER guards its arguments
select max(total) from (select sum(value::int) filter (where value <> 'yes') over (partition by question % 2) total from reply) q;
select max(total) from (select sum(value::int) filter (where value <> 'yes') over (order by id rows 2 preceding) total from reply) q;

-- A cursor has the effects of only those rows that it has fetched
begin;
select setval('drawn', 1);
declare through_with cursor for with d as (select nextval('drawn') from sale) select * from d;
declare through_lateral cursor for select l.* from shop, lateral (select nextval('drawn') from sale where shop >= shop.id) l;
fetch 2 from through_with;
fetch 2 from through_lateral;
select currval('drawn');
commit;

-- An error of any class waits for its row
select name::regclass::text from (values ('shop'), ('nowhere')) v (name) limit 1;

-- A setting that changes amid a statement
select set_config('app.least', '0', false);
select sum(n) from (select set_config('app.least', (id / 2)::text, false), (select count(*) from sale where shop = s.id and amount >= current_setting('app.least')::int) n from shop s) q;
select set_config('app.list', id::text, false), id::text = any (string_to_array(current_setting('app.list'), ',')) from shop where id <= 3 order by id;

-- A setting that changes between two fetches
create function least_id() returns int language plpgsql stable as $$ begin return current_setting('app.least'); end $$;
begin;
set local app.least = 1;
declare by_routine cursor for select g from generate_series(1, 100) g where g >= least_id();
declare by_list cursor for select g from generate_series(1, 100) g where g = any (string_to_array(current_setting('app.least') || ',2', ',')::int[]);
declare by_zone cursor for select (timestamptz '2024-01-01 00:00+00' + g * interval '1 hour')::text from generate_series(1, 3) g;
set local timezone = 'UTC';
fetch by_routine;
fetch by_list;
fetch by_zone;
set local app.least = 50;
set local timezone = 'Asia/Tokyo';
fetch by_routine;
fetch 2 from by_list;
fetch by_zone;
commit;
-- A key of a repeated scan stays behind its guard.
CREATE TABLE guarded (n int);
INSERT INTO guarded VALUES (0), (50), (100);
SELECT o.n, (SELECT count(*) FROM guarded g WHERE g.n <> 0 AND 100 / g.n = o.n / 50) FROM guarded o ORDER BY 1;
SELECT o.n, (SELECT array_agg(g.n) FROM guarded g WHERE g.n > o.n AND 100 / g.n = o.n / 50) FROM guarded o ORDER BY 1;
-- A LATERAL query within another calls only for the rows that the outer one keeps.
CREATE TABLE asker (id int PRIMARY KEY, wanted int);
INSERT INTO asker SELECT g, g % 5 FROM generate_series(1, 80) g;
CREATE TABLE asked (id int PRIMARY KEY, n int);
INSERT INTO asked SELECT g, g FROM generate_series(1, 7) g;
ANALYZE asker, asked;
DELETE FROM sent;
SELECT count(t.id) FROM asker a, LATERAL (SELECT s.id FROM asked x, LATERAL (SELECT send(y.n, '') AS id FROM asked y WHERE y.n = x.n ORDER BY y.id LIMIT 1) s WHERE x.n = coalesce(a.wanted, 0)) t WHERE a.wanted > 2;
SELECT id, count(*) FROM sent GROUP BY 1 ORDER BY 1;
