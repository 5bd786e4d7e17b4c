-- Triggers: when they fire, in which order, and what they see.
-- @exact
create function say() returns trigger language plpgsql as $$
begin
  raise notice '% % % % on %: % -> % at depth %', tg_name, tg_when, tg_level, tg_op, tg_table_name, old, new, pg_trigger_depth();
  if tg_op = 'DELETE' then return old; end if;
  return new;
end $$;
create table hive (id int primary key, bees int check (bees >= 0), note text);
create trigger s1 before insert or update or delete or truncate on hive execute function say();
create trigger s2 after insert or update or delete or truncate on hive execute function say();
create trigger r1 before insert or update or delete on hive for each row execute function say();
create trigger r2 after insert or update or delete on hive for each row execute function say();
create trigger r3 after update of note on hive for each row when (old.* is distinct from new.*) execute function say();
insert into hive values (1, 10), (2, 20);
insert into hive values (3, 1), (4, -1), (5, 1);
insert into hive values (3, 1), (1, 1), (5, 1);
update hive set note = nullif(id, 1) returning *;
update hive set bees = 0 where false;
update hive set bees = 10 / (2 - id);
insert into hive values (2, 5), (3, 30) on conflict (id) do update set bees = hive.bees + excluded.bees;
insert into hive values (3, 1) on conflict do nothing;
insert into hive values (7, 1), (7, 2) on conflict (id) do update set bees = 0;
merge into hive using (values (1), (2), (4)) s (id) on hive.id = s.id when matched and s.id = 2 then delete when matched then update set bees = 11 when not matched then insert values (s.id, 40);
merge into hive using (values (1), (1)) s (id) on hive.id = s.id when matched then update set bees = 12;
with a as (insert into hive values (5, 0)), b as (delete from hive where id = 4) insert into hive values (6, 0);
copy hive (id, bees) from stdin;
8	80
9	90
\.
copy hive (id, bees) from stdin;
10	1
11	-1
\.
delete from hive where id = 9 returning bees;
truncate hive;
drop table hive;
-- Rows that BEFORE triggers change or skip, with hidden, dropped and generated columns
create table jar (lid int, grams int not null, price int generated always as (grams * 3) stored);
alter table jar drop lid, add tag text unique;
create function weigh() returns trigger language plpgsql as $$
begin
  if new.grams = 0 then return null; end if;
  if new.grams = 7 then new.tag := (select count(*) from jar); end if;
  new.grams := nullif(coalesce(new.grams, 1) + 0 / (coalesce(new.grams, 1) - 13), 99);
  new.price := -1;
  return new;
end $$;
create function tagged() returns trigger language plpgsql as $$ begin new.tag := tg_argv[0] || new.grams; return new; end $$;
create trigger a before insert or update on jar for each row execute function weigh();
create trigger b before insert on jar for each row when (new.grams > 7) execute function tagged('g');
insert into jar values (null), (0), (8), (7), (0), (9), (7) returning *;
insert into jar values (0);
insert into jar values (10) returning *;
insert into jar values (99);
insert into jar values (13);
insert into jar values (8), (13);
insert into jar values (11), (13), (8);
copy jar (grams) from stdin;
20
0
7
\.
copy jar (grams) from stdin;
21
0
13
\.
copy jar (grams) from stdin;
0
20
\.
update jar set grams = grams % 2;
select * from jar order by tag;
-- Keys that a trigger changes
create table field (id int primary key);
create table row_of (id int primary key, field_id int references field, n int);
insert into field values (1), (2);
insert into row_of values (1, 1, 0), (12, 1, 0);
create function shift() returns trigger language plpgsql as $$ begin new.id := new.id + new.n; new.field_id := new.n % 8; return new; end $$;
create trigger shift before update on row_of for each row execute function shift();
update row_of set n = 2 where id = 1 returning *;
update row_of set n = 3 where id = 3;
update row_of set n = 9 where id = 3;
select * from row_of order by id;
-- Redundant updates
create table gauge (id int primary key, level numeric);
insert into gauge values (1, 1.0), (2, 2), (3, null);
create trigger z before update on gauge for each row execute function suppress_redundant_updates_trigger();
update gauge set level = level;
update gauge set level = 2 where id = 2;
update gauge set level = 1.00 where id = 1;
update gauge set level = 2;
create trigger y before insert on gauge for each row execute function suppress_redundant_updates_trigger();
insert into gauge values (4, 4), (5, 5);
create or replace trigger y after update on gauge for each row execute function suppress_redundant_updates_trigger();
update gauge set level = 3;
create or replace trigger y before update on gauge execute function suppress_redundant_updates_trigger();
update gauge set level = 3;
select suppress_redundant_updates_trigger();
-- A row that is changed under its statement
create table link (id int primary key, next int, n int default 0);
insert into link values (1, 2), (2, null), (3, 3);
create function touch() returns trigger language plpgsql as $$
begin
  if pg_trigger_depth() = 1 then update link set n = n + 1 where id = old.next; end if;
  return coalesce(new, old);
end $$;
create trigger touch before update or delete on link for each row execute function touch();
update link set n = 5 where id < 3;
update link set n = 5 where id = 3;
delete from link where id < 3;
delete from link where id = 3;
insert into link values (3) on conflict (id) do update set n = 5;
update link set n = 5 where id = 1;
create or replace trigger touch after update on link for each row execute function touch();
update link set n = n + 10;
select * from link order by id;
drop trigger touch on link;
create function bump(k int) returns int language sql as 'update link set n = 0 where id = k returning 1';
update link set n = bump(id) where id = 2;
create function highest() returns int language sql as 'select max(n) from row_of';
drop trigger shift on row_of;
update row_of set n = highest() + 1 returning n;
create function spoil() returns trigger language plpgsql as $$ begin truncate link; return null; end $$;
create trigger spoil after delete or truncate on link execute function spoil();
delete from link;
truncate link;
-- Views
create view totals as select id, sum(n)::int as n from link group by id;
create view small as select id, n from totals where n < 16 with check option;
insert into totals values (1, 1);
create trigger s before insert or update or delete on totals execute function say();
create trigger i instead of insert or update on totals for each row execute function say();
alter view totals alter n set default 4;
insert into totals values (8), (9) returning *;
update totals t set n = t.n + f.id from field f where f.id = t.id and f.id = 2 returning t.*, f.id;
delete from totals;
insert into small values (1, 1) returning n;
insert into small values (1, 20);
update small set n = 30 where id = 1;
insert into totals values (1, 1) on conflict (id) do nothing;
create trigger d instead of delete on totals for each row execute function say();
delete from small where id = 3 returning n;
copy totals (id) from stdin;
5
\.
select pg_relation_is_updatable('small', false), pg_relation_is_updatable('small', true), pg_column_is_updatable('totals', 2::int2, true);
create function peek(id int) returns bool language plpgsql cost 0.001 as $$ begin raise notice 'sees %', id; return true; end $$;
create view open_links with (security_barrier) as select * from link where exists (select from row_of where row_of.id = link.id);
update open_links set n = n where peek(id);
