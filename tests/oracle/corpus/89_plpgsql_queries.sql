-- PL/pgSQL: SQL in a body, EXECUTE, cursors, CALL and the ends of transactions.
-- @exact
create table tool (id serial primary key, name text unique, stock int);
insert into tool (name, stock) values ('awl', 3), ('file', 0), ('saw', 8);
-- INTO, FOUND, ROW_COUNT
do $$ declare n int; t text; begin select into t, n name, stock from tool order by id; raise notice '% % %', t, n, found; select name from tool where id = 9 into t, n; raise notice '% % %', t, n, found; end $$;
do $$ declare n int; begin update tool set stock = stock + 1 where stock > 0; get diagnostics n = row_count; raise notice '% %', n, found; delete from tool where false; raise notice '%', found; perform from tool; get current diagnostics n := row_count; raise notice '% %', n, found; end $$;
do $$ declare n int; begin with made as (insert into tool (name) values ('vice') returning id) select id into strict n from made; merge into tool using (select n as k) s on id = k when matched then delete; raise notice '% %', n, found; end $$;
do $$ begin select 1; end $$;
do $$ begin update tool set stock = 0 returning id; end $$;
do $$ begin show work_mem; end $$;
do $$ declare n int; begin update tool set stock = 0 returning id into n; end $$;
do $$ declare n int; begin update tool set stock = 0 into n; end $$;
do $$ declare n int; begin select id into strict n from tool; end $$;
do $$ declare n int; begin select id into strict n from tool where false; end $$;
do $$ declare n int; begin select name into n from tool order by 1; end $$;
do $$ declare n int; begin select colour into n from tool; end $$;
do $$ begin insert into tool values (50, 'awl'); end $$;
do $$ begin perform 1 / stock from tool; end $$;
do $$ #print_strict_params on
declare n int; t text := 'o''ring'; begin select id into strict n from tool where name = t or stock = n; end $$;
set plpgsql.print_strict_params = on;
do $$ declare n int; begin execute 'select id from tool where id > $1' into strict n using 0, null; end $$;
reset plpgsql.print_strict_params;
do $$ declare t text; begin set local datestyle = german; show datestyle into t; raise notice '% %', t, date '2020-03-04'; end $$;
do $$ declare least_stock int := 1; n int; begin create temp table stocked on commit drop as select * from tool where stock >= least_stock; get diagnostics n = row_count; raise notice '% %', n, found; end $$;
do $$ declare n int := 1; begin create view one as select n; end $$;
do $$ begin for i in 1..2 loop create table scratch (n int); insert into scratch values (i); raise notice '%', (select sum(n) from scratch); drop table scratch; end loop; end $$;
do $$ declare n int; begin n := nextval('tool_id_seq') + nextval('tool_id_seq'); raise notice '% %', n, lastval(); end $$;
do $$ begin savepoint s; end $$;
do $$ begin start transaction; end $$;
do $$ begin copy tool to stdout; end $$;
do $$ begin vacuum tool; end $$;
-- EXECUTE
do $$ declare n int; c int; begin execute format('select %I from tool where name <> $1 order by 1', 'stock') using 'file' into n; get diagnostics c = row_count; raise notice '% % %', n, c, found; end $$;
do $$ declare n int; begin execute ''; execute 'create table brief as select 6 as n; select n from brief' into n; execute 'drop table brief'; raise notice '%', n; end $$;
do $$ begin execute null; end $$;
do $$ begin execute 'selec 1'; end $$;
do $$ declare n int; begin execute 'select n'; end $$;
do $$ begin execute 'select $2' using 1; end $$;
do $$ begin execute 'select $1 + 1' using '1'; end $$;
do $$ begin execute 'select 1 into copy_of_one'; end $$;
do $$ begin execute 'commit'; end $$;
do $$ declare n int; begin execute 'reset work_mem' into n; end $$;
do $$ declare n int; begin execute 'select 1 where false' into strict n; end $$;
do $$ declare r tool := (7, 'axe', 1); t text; begin execute 'select ($1).name || $1.stock' into t using r; raise notice '%', t; end $$;
do $$ declare r record; t text; begin select * into r from tool; execute 'select ($1).name' into t using r; end $$;
-- loops over rows
do $$ declare r record; begin for r in select * from tool order by id loop insert into tool values (r.id + 100); end loop; raise notice '% %', r, found; for r in delete from tool where id > 100 returning 1 as gone loop exit; end loop; raise notice '% %', r, (select count(*) from tool); end $$;
do $$ declare a int := 1; b text; begin for a, b in select id, name from tool where false loop end loop; raise notice '% %', a, found; end $$;
do $$ declare n int; total int := 0; top int := 200; begin for n in select generate_series(1, top) loop top := 0; total := total + n; end loop; raise notice '% %', total, (select count(*) from pg_cursors); end $$;
do $$ declare t text; begin for t in show datestyle loop raise notice '%', t; end loop; end $$;
do $$ declare r record; begin for r in delete from tool loop end loop; end $$;
do $$ declare r record; begin for r in execute 'select 1; select 2' loop end loop; end $$;
do $$ declare r record; begin for r in select 1 / stock from tool loop end loop; end $$;
-- cursors
do $$ declare c cursor (low int, high int) is select name from tool where id between low and high order by id; t text; begin open c(high := 2, low := '1'); loop fetch c into t; exit when not found; raise notice '% %', c, t; end loop; close c; for r in c(3, (select 9)) loop raise notice '%', r.name; end loop; end $$;
do $$ declare c scroll cursor for select generate_series(1, 9); n int; k int; begin open c; fetch last from c into n; raise notice '%', n; fetch relative -n / 3 in c into n; raise notice '%', n; move backward 2 from c; fetch prior from c into n; raise notice '%', n; move forward all in c; get diagnostics k = row_count; fetch absolute k from c into n; raise notice '%', n; move first from c; move c; fetch forward from c into n; raise notice '%', n; end $$;
do $$ declare c cursor for select * from tool for update; begin for r in c loop update tool set stock = r.id * 10 where current of c; end loop; end $$;
select name, stock from tool order by id;
do $$ declare c refcursor; n int; begin open c no scroll for execute 'select $1' using 4; fetch c into n; raise notice '% %', n, c::text like '<unnamed portal %>'; fetch first from c into n; end $$;
do $$ declare c cursor for select 1; begin open c; open c; end $$;
do $$ declare c cursor for select 1; begin close c; end $$;
do $$ declare c refcursor; begin move c; end $$;
do $$ declare c constant refcursor := null; begin open c for select 1; end $$;
do $$ declare c cursor for select 1; begin open c; move absolute null from c; end $$;
do $$ declare c cursor for select 1; begin for r in c loop close c; end loop; end $$;
do $$ declare c cursor (n int) for select n; begin open c('x'); end $$;
do $$ declare c cursor for select 1; begin for i in 1..2 loop begin for r in c loop raise exception 'out'; end loop; exception when raise_exception then raise notice '%', (select count(*) from pg_cursors); end; end loop; end $$;
create function tools(c refcursor) returns refcursor language plpgsql as 'begin open c for select name from tool order by 1; return c; end';
begin;
-- @simple
select tools('mine');
fetch 2 from mine;
do $$ declare c refcursor := 'mine'; t text; begin fetch c into t; raise notice '%', t; close c; end $$;
fetch mine;
rollback;
-- CALL
create procedure swap(inout a int, inout b int, out note text) language plpgsql as $$ begin select b, a into a, b; note := coalesce(note, 'swapped'); end $$;
call swap(1, 2, 'unused');
do $$ declare x int := 1; r tool; begin r.id := 2; call swap(note => r.name, a => x, b => r.id); raise notice '% %', x, r; end $$;
do $$ declare x int; t text; begin call swap(x, x + 1, t); end $$;
do $$ declare x constant int := 1; t text; begin call swap(x, x, t); end $$;
do $$ begin call swap(1); end $$;
create procedure unnamed(int, inout int) language plpgsql as 'begin $2 := $1; end';
do $$ begin call unnamed(1, 2); end $$;
create procedure renamed(inout t tool) language plpgsql as $$ begin t.name := 'new'; end $$;
do $$ declare t tool; begin call renamed(t); raise notice '%', t; end $$;
-- transactions
create table journal (n int);
create procedure odd_ones() language plpgsql as $$ declare r record; begin for r in select id from tool order by 1 loop insert into journal values (r.id); if r.id % 2 = 1 then commit; else rollback; end if; end loop; end $$;
call odd_ones();
do $$ begin call odd_ones(); insert into journal values (0); raise exception 'late'; end $$;
select * from journal order by 1;
do $$ begin commit; set transaction isolation level serializable; commit and chain; raise notice '%', current_setting('transaction_isolation'); rollback and no chain; raise notice '%', current_setting('transaction_isolation'); end $$;
do $$ begin commit; exception when division_by_zero then end $$;
do $$ begin perform 1 / 0; exception when division_by_zero then delete from journal; commit; end $$;
do $$ begin execute 'call odd_ones()'; end $$;
do $$ declare c cursor for select 1; begin open c; commit; move c; end $$;
begin;
call odd_ones();
rollback;
select count(*) from journal;
