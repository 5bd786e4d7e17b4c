-- An equality that carries over must not make a cast meet rows that the join never asks for.
-- A forced plan may read those rows first, so these statements are not in 71_plans.
create table thing (id int primary key);
create table event (id int primary key, ref text, kind int);
insert into thing select generate_series(1, 100);
insert into event select n, case n % 2 when 1 then n::text else 'abc' end, 2 - n % 2 from generate_series(1, 50) n;
analyze thing, event;
select thing.id from thing join event on ref::int = thing.id where thing.id = 5000;
create index on event ((ref::int)) where kind = 1;
select thing.id from thing join event on ref::int = thing.id where thing.id = 5000;
