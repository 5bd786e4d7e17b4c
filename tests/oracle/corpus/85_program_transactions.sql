-- Transactions, subtransactions and cursors inside programs.
-- @exact
create table steps (n int primary key);
create procedure evens(low int, high int) language plpgsql as $$
begin
  for n in low..high loop
    insert into steps values (n);
    if n % 2 = 0 then commit; else rollback; end if;
  end loop;
end $$;
call evens(1, 5);
call evens(-2, 2);
select * from steps order by n;
do $$ begin call evens(10, 11); insert into steps values (13); raise 'late'; end $$;
do $$ begin do 'begin insert into steps values (15); commit; end'; rollback; end $$;
select * from steps order by n;

-- Where a transaction cannot be ended
begin;
call evens(20, 21);
rollback;
select 1; call evens(20, 21);
create function calls_evens() returns void language plpgsql as $$ begin call evens(20, 21); end $$;
select calls_evens();
do $$ begin execute 'call evens(20, 21)'; end $$;
create procedure by_sql() language sql as 'call evens(21, 22)';
call by_sql();
create procedure with_setting() language plpgsql set work_mem = '1MB' as $$ begin commit; end $$;
call with_setting();
create procedure as_definer() language plpgsql security definer as $$ begin rollback; end $$;
call as_definer();
do $$ begin commit; exception when division_by_zero then null; end $$;
do $$ begin rollback; exception when division_by_zero then null; end $$;
do $$ begin call evens(20, 21); exception when division_by_zero then null; end $$;
do $$ begin perform 1 / 0; exception when division_by_zero then insert into steps values (17); commit; end $$;
do $$ declare r record; begin for r in delete from steps returning n loop commit; end loop; end $$;
do $$ begin vacuum steps; end $$;
do $$ begin create index concurrently on steps (n); end $$;
do $$ begin create database never_made; end $$;
do $$ begin discard all; end $$;
do $$ begin vacuum; exception when division_by_zero then null; end $$;
select count(*) from steps;

-- What ends with a transaction, and what goes on
do $$
declare r record;
begin
  for r in select n from steps order by n loop
    delete from steps where n >= r.n;
    if r.n < 10 then rollback; else commit; end if;
    raise notice '%', r.n;
  end loop;
end $$;
select count(*) from pg_cursors where name <> '';
do $$ declare c cursor for select 1; n int; begin open c; commit; fetch c into n; end $$;
do $$
begin
  commit;
  set transaction isolation level repeatable read;
  set local application_name = 'inside';
  commit and chain;
  raise notice '% %', current_setting('transaction_isolation'), current_setting('application_name') = 'inside';
  rollback and chain;
  raise notice '%', current_setting('transaction_isolation');
  commit;
  raise notice '%', current_setting('transaction_isolation');
end $$;
do $$ begin set transaction isolation level repeatable read; end $$;
do $$ begin commit; set transaction read only; commit and chain; delete from steps; end $$;
do $$ declare began timestamptz := now(); begin perform pg_sleep(0.002); commit; assert now() > began; end $$;
do $$ begin create table kept (a int); commit; create table lost (a int); rollback; end $$;
select to_regclass('kept')::text, to_regclass('lost');
do $$ begin create temp table brief (a int) on commit drop; commit; insert into brief values (1); end $$;
create table refers (n int references steps initially deferred);
do $$ begin insert into refers values (2); commit; insert into refers values (99); commit; end $$;
table refers;
create procedure counts(inout total int) language plpgsql as $$ begin total := total + 1; commit; end $$;
do $$ declare t int := 4; begin call counts(t); call counts(total => t); raise notice '%', t; end $$;
do $$ begin call counts(1); end $$;

-- A handled error takes back rows, definitions, settings, locks and waiting checks
do $$
begin
  insert into steps values (30);
  begin
    perform set_config('application_name', 'undone', false);
    insert into steps values (31);
    insert into refers values (98);
    create table lost (a int);
    lock kept;
    insert into steps values (30);
  exception when unique_violation then
    raise notice '% % %', to_regclass('lost'), current_setting('application_name') = 'undone',
      (select count(*) from pg_locks where relation = 'kept'::regclass);
  end;
end $$;
select * from steps where n >= 30;
create function tries(k int) returns bool language plpgsql as $$
begin insert into steps values (k); return true; exception when unique_violation then return false; end $$;
insert into steps select g + 1 from generate_series(40, 45) g where tries(g) returning n;
begin;
savepoint outside;
do $$ begin insert into steps values (50); perform 1 / 0; exception when unique_violation then null; end $$;
rollback to outside;
-- @simple
select tries(50), tries(50);
commit;

-- Cursors are shared with SQL
create function opens(c refcursor) returns refcursor language plpgsql as $$
begin open c scroll for select n from steps where n < 5 order by n; return c; end $$;
create function next_of(c refcursor) returns int language plpgsql as $$ declare n int; begin fetch c into n; return n; end $$;
begin;
-- @simple
select opens('mine');
insert into steps values (1);
fetch 2 from mine;
-- @simple
select next_of('mine');
fetch last from mine;
select statement, is_scrollable from pg_cursors where name = 'mine';
select opens('mine');
rollback;
select next_of('mine');
begin;
declare itself cursor for select next_of('itself');
fetch itself;
rollback;
do $$ declare c cursor for select 1; begin for r in c loop execute 'close c'; end loop; end $$;
do $$ declare c cursor for select 1; begin for r in c loop close c; end loop; end $$;
do $$ declare c refcursor; begin open c for execute 'delete from kept'; end $$;
do $$ declare c refcursor; begin open c for execute 'drop table kept'; end $$;
do $$ declare c scroll cursor for select * from steps for update; begin open c; end $$;
do $$ declare r record; begin for r in select * from steps loop alter table steps add b int; end loop; end $$;
do $$ begin begin perform opens('gone'); raise 'undo'; exception when others then null; end; perform next_of('gone'); end $$;
do $$ declare c cursor for select n from steps where n > 40; begin for r in c loop delete from steps where current of c; end loop; end $$;
select max(n) from steps;
do $$ declare line text; begin for line in show datestyle loop raise notice '%', line; end loop; end $$;

-- Statements follow the catalog, and see variables
do $$ declare low int := 3; begin create table copied as select n, low from steps where n > low; end $$;
select * from copied order by n;
do $$ begin execute 'create table given as select $1 as a' using 2.50; end $$;
table given;
do $$ begin drop table if exists never_there; end $$;
create function scratch(k int) returns int8 language plpgsql as $$
declare total int8;
begin
  create temp table pad as select generate_series(1, k) n;
  select sum(n) into total from pad;
  drop table pad;
  return total;
end $$;
select scratch(k) from generate_series(1, 3) k;
create function leaves() returns int language plpgsql as $$ begin drop function leaves(); return 1; end $$;
-- @simple
select leaves();
select leaves();
create function changes() returns int language plpgsql as $$
begin create or replace function changes() returns int language plpgsql as 'begin return 2; end'; return 1; end $$;
-- @simple
select changes();
select changes();
create function reads_only() returns void stable language plpgsql as $$ begin update steps set n = 0; end $$;
select reads_only();
create function deeper(n int) returns int language plpgsql as $$ begin return case when n = 0 then 0 else deeper(n - 1) + 1 end; end $$;
select deeper(500);
do $$ begin perform deeper(-1); exception when statement_too_complex then raise notice '%', sqlerrm; end $$;
