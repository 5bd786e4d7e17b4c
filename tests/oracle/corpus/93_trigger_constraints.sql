-- Triggers with foreign keys, transition tables, and deferred ones.
-- What an action sets is checked like any value; contexts, which name an internal statement, do not count
create domain berth as int not null check (value > 0);
create table dock (id int primary key, above int references dock on delete set null, check (id = 1 or above is not null));
insert into dock values (1, null), (2, 1);
delete from dock where id = 1;
create table boat (at berth references dock on update cascade on delete set null);
insert into boat values (2);
update dock set id = -2 where id = 2;
delete from dock where id = 2;
-- @exact
create function say() returns trigger language plpgsql as $$
begin
  raise notice '% % % % on %: % -> % at depth %', tg_name, tg_when, tg_level, tg_op, tg_table_name, old, new, pg_trigger_depth();
  if tg_op = 'DELETE' then return old; end if;
  return new;
end $$;
create table ship (id int primary key);
create table crate (id int primary key, ship_id int references ship on update cascade on delete cascade);
create table seal (crate_id int references crate on delete set null);
insert into ship values (2), (1), (3);
insert into crate values (10, 1), (11, 1), (20, 2);
insert into seal values (10), (20);
create trigger b before update or delete on crate for each row execute function say();
create trigger a after update or delete on crate for each row execute function say();
create trigger bs before update or delete on crate execute function say();
create trigger zs after update or delete on crate execute function say();
create trigger a after update of crate_id on seal for each row execute function say();
update ship set id = 4 where id = 1;
delete from ship where id = 3;
create trigger "A" after delete on ship for each row execute function say();
create trigger z after delete on ship for each row execute function say();
delete from ship;
-- A trigger whose name sorts before those of foreign keys may still provide the parent
create function launch() returns trigger language plpgsql as $$ begin insert into ship values (new.ship_id); return null; end $$;
create trigger launch after insert on crate for each row execute function launch();
insert into crate values (1, 7);
alter trigger launch on crate rename to "Launch";
insert into crate values (1, 7), (2, 8);
drop trigger "Launch" on crate;
with c as (insert into crate values (3, 9) returning ship_id) insert into ship select * from c;
with c as (insert into crate values (4, 10) returning ship_id) insert into ship select ship_id + 1 from c;
-- Cascades go level by level, to any depth
create table rope (id int primary key, tied int unique references rope on delete cascade);
insert into rope select g, nullif(g - 1, 0) from generate_series(1, 6000) g;
create table knot (near int references rope, far int references rope on delete cascade);
insert into knot values (1, 2);
delete from rope where id = 1;
drop table knot;
delete from rope where id = 1;
select count(*) from rope;
-- Generated columns follow an action; WHEN sees the rows up to its own
create table flag (id int primary key, ship_id int references ship on delete set null, code int generated always as (ship_id * 2) stored);
create function flags() returns bigint language sql as 'select count(*) from flag';
create trigger u after update of code on flag for each row execute function say();
create trigger i after insert on flag for each row when (flags() = 1) execute function say();
insert into flag values (1, 7), (2, 8);
delete from ship where id = 7;
create function hoist() returns trigger language plpgsql as $$ begin insert into flag values (new.id); return new; end $$;
create trigger h before insert on flag for each row when (new.ship_id = 8) execute function hoist();
insert into flag values (3, 8) on conflict (id) do update set ship_id = 8;
-- Transition tables
create table twig (id int primary key, parent int references twig on delete cascade);
create function came() returns trigger language plpgsql as $$ begin raise notice '% came %', tg_op, (select array_agg(id order by id) from arrived); return null; end $$;
create function went() returns trigger language plpgsql as $$ begin raise notice '% went %', tg_op, (select array_agg(id order by id) from departed); return null; end $$;
create trigger i after insert on twig referencing new table arrived execute function came();
create trigger u after update on twig referencing old table departed new table arrived for each row execute function came();
create trigger d after delete on twig referencing old table departed execute function went();
insert into twig values (1, null), (2, 1), (3, 2), (4, null);
insert into twig select 1, 1 where false;
insert into twig values (1), (4), (5) on conflict (id) do update set parent = null;
with more as (insert into twig values (6)) insert into twig values (7);
copy twig from stdin;
8	9
9	\N
\.
delete from twig where id = 1;
create trigger e after delete on twig referencing old table departed for each row execute function went();
delete from twig where id = 9;
create trigger j after insert on twig execute function came();
insert into twig values (20);
create function meddle() returns trigger language plpgsql as $$ begin delete from arrived; return null; end $$;
create or replace trigger j after insert on twig referencing new table arrived execute function meddle();
insert into twig values (20);
-- Deferred
create table entry (id int primary key, cents int);
create function balanced() returns trigger language plpgsql as $$
begin
  raise notice '% checks %', tg_name, new.id;
  if (select sum(cents) from entry) <> 0 then raise check_violation using message = 'not balanced'; end if;
  if new.id = 50 then insert into entry values (51, 0); end if;
  return null;
end $$;
create constraint trigger balanced after insert or update on entry initially deferred for each row when (new.id > 0) execute function balanced();
insert into entry values (1, 5);
insert into entry values (50, 0), (0, 0);
begin;
insert into entry values (1, 5);
savepoint s;
insert into entry values (2, 1);
set constraints balanced immediate;
rollback to s;
truncate entry;
rollback to s;
alter table entry add note text;
rollback to s;
drop table entry;
rollback to s;
create index on entry (cents);
rollback to s;
insert into entry values (3, -5);
savepoint t;
set constraints all immediate;
insert into entry values (4, 1);
rollback to t;
alter trigger balanced on entry rename to even;
commit;
begin;
update entry set cents = 1 where id = 3;
commit;
do $$ begin insert into entry values (5, 0); begin insert into entry values (6, 0), (6, 0); exception when unique_violation then insert into entry values (7, 0); end; end $$;
copy entry from stdin;
8	1
\.
create constraint trigger prompt after delete on entry for each row execute function say();
begin;
set constraints all deferred;
delete from entry where id = 7;
set constraints prompt deferred;
rollback;
begin;
insert into entry values (9, 9);
drop trigger even on entry;
commit;
select * from entry order by id;
