-- PL/pgSQL: RAISE, handlers, diagnostics, and the variables of trigger functions.
-- @exact
create table seat (id int primary key, guest text not null, price int constraint paid check (price > 0));
insert into seat values (1, 'ann', 5);
-- RAISE
do $$ begin raise notice '100%% of %, %%% and %', array['a b'], null, (1, true); raise info 'i'; raise warning 'w'; raise debug 'd'; raise log 'l'; end $$;
do $$ begin raise 'plain'; end $$;
do $$ begin raise exception ''; end $$;
do $$ begin raise unique_violation; end $$;
do $$ begin raise sqlstate 'AB123'; end $$;
do $$ begin raise sqlstate '00000'; end $$;
do $$ begin raise using hint = 'only a hint'; end $$;
do $$ begin raise warning using detail = 7; raise notice no_data_found; end $$;
do $$ begin raise using errcode = 'lock_' || 'not_available'; end $$;
do $$ begin raise 'all' using errcode = '23514', detail := 'd', hint = 'h', column = 'c', constraint = 'k', datatype = 'y', table = 't', schema = 's'; end $$;
do $$ begin raise 'x' using errcode = 'bad_luck'; end $$;
do $$ begin raise 'x' using hint = null; end $$;
do $$ begin raise 'x' using message = 'y'; end $$;
do $$ begin raise using hint = 'a', hint = 'b'; end $$;
do $$ begin raise too_many_rows using errcode = '22000'; end $$;
do $$ begin raise admin_shutdown; end $$;
do $$ begin raise notice 'once'; raise serialization_failure; end $$;
do $$ begin raise; end $$;
-- ASSERT
do $$ declare zero int := 0; begin assert true, 1 / zero; assert null; end $$;
do $$ begin assert false, 6 * 7; exception when others then end $$;
do $$ begin assert false, null; exception when assert_failure then raise notice '%', sqlerrm; end $$;
set plpgsql.check_asserts = off;
do $$ begin assert nonsense; end $$;
reset plpgsql.check_asserts;
-- handlers
create function caught(code text) returns text language plpgsql as $$
begin
  raise using errcode = code;
exception
  when division_by_zero or sqlstate 'AB123' then return 'listed';
  when null_value_not_allowed then return 'either code';
  when data_exception or sqlstate 'AB000' then return 'class';
  when others then return 'other ' || sqlstate;
end $$;
select caught('22012'), caught('AB123'), caught('22004'), caught('39004'), caught('22003'), caught('AB999'), caught('40001');
select caught('query_canceled');
do $$ declare n int := 1; begin insert into seat values (2, 'bob', 5); begin n := 2; insert into seat values (3, 'cy', 5); create table lost (); set work_mem = '9MB'; insert into seat values (1, 'dup', 5); exception when unique_violation then raise notice '% % % %', n, (select max(id) from seat), to_regclass('lost'), current_setting('work_mem'); end; end $$;
do $$ begin for i in 1..6 loop begin insert into seat values (i, 'loop', i); continue when i = 3; exit; exception when unique_violation then continue; end; raise notice 'never'; end loop; end $$;
select * from seat order by id;
do $$ declare zero int := 0; n int := 1 / zero; begin exception when others then end $$;
do $$ begin raise 'first'; exception when raise_exception then raise 'second after %', sqlerrm; when others then end $$;
do $$ begin
  raise 'outer';
exception when others then
  begin raise 'inner'; exception when others then raise notice '%', sqlerrm; end;
  begin raise; exception when others then raise notice '%', sqlerrm; end;
  raise;
end $$;
do $$ begin perform nothing; exception when undefined_column then raise; end $$;
do $$ begin raise notice '%', sqlerrm; exception when division_by_zero then end $$;
create function endless(n int) returns int language plpgsql as 'begin return endless(n + 1); end';
do $$ begin perform endless(1); exception when statement_too_complex then raise notice '%', sqlerrm; end $$;
set statement_timeout = 200;
do $$ begin loop end loop; end $$;
reset statement_timeout;
do $$ begin perform pg_cancel_backend(pg_backend_pid()); loop end loop; exception when query_canceled then raise notice '%', sqlerrm; end $$;
-- diagnostics
create function fault_of(q text, out code text, out message text, out detail text, out hint text, out tab text, out col text, out con text, out typ text, out context text) language plpgsql as $$
begin
  execute q;
exception when others then
  get stacked diagnostics code = returned_sqlstate, message = message_text, detail = pg_exception_detail, hint = pg_exception_hint,
    tab = table_name, col = column_name, con = constraint_name, typ = pg_datatype_name, context = pg_exception_context;
end $$;
select * from fault_of('insert into seat values (1, ''x'', 1)');
select * from fault_of('insert into seat values (9, null, 1)');
select * from fault_of('update seat set price = 0 where id = 1');
select * from fault_of('select gues from seat');
select * from fault_of('do $x$ begin raise using datatype = 1; end $x$');
do $$ declare t text; begin get stacked diagnostics t = schema_name; end $$;
create function stack(n int) returns text language plpgsql as $$
declare t text;
begin
  if n = 0 then get diagnostics t = pg_context;
  elsif n = 1 then t := stack(0);
  elsif n = 2 then t := (select stack(1));
  else select stack(2) into t;
  end if;
  return t;
end $$;
select stack(3);
-- trigger functions
create function tell() returns trigger language plpgsql as $$
begin
  raise notice '% % % % % % % % % %', tg_name, tg_when, tg_level, tg_op, tg_relid::regclass, tg_table_name, tg_relname, tg_table_schema = current_schema, tg_nargs, tg_argv;
  raise notice '% % % %', old, new, old.id, new.id;
  return coalesce(new, old);
end $$;
create trigger each_row before insert or update or delete on seat for each row execute function tell(a, 2);
create trigger once after update or truncate on seat execute function tell();
insert into seat values (7, 'eve', 1);
update seat set price = 2 where id = 7;
delete from seat where id = 7;
truncate seat;
select tell();
drop trigger each_row on seat;
create function answer() returns trigger language plpgsql as $$
begin
  case new.id
    when 1 then new.guest := upper(new.guest); return new;
    when 2 then return (new.id, 'made'::text, 1);
    when 3 then return null;
    when 4 then return old;
    when 5 then return row(5);
    when 6 then return 6;
    when 7 then new.colour := 'red';
    when 8 then select 8, 'selected', 2 into new; return new;
    when 9 then new := jsonb_populate_record(new, '{"price": 99}'); return new;
    else
  end case;
end $$;
create trigger answer before insert on seat for each row execute function answer();
insert into seat select unnest(array[1, 2, 3, 4, 8, 9]), 'guest', 3 returning *;
insert into seat values (5, 'x', 1);
insert into seat values (6, 'x', 1);
insert into seat values (7, 'x', 1);
insert into seat values (10, 'x', 1);
create table bench (guest varchar(3), id bigint);
create trigger answer before insert on bench for each row execute function answer();
insert into bench values ('abc', 1) returning *;
insert into bench values ('abc', 2);
