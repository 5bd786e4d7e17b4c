-- PostgreSQL 15 needs EXECUTE for a generated column before the first row; 18 only to compute it
create role xg_writer;
create function guarded(int) returns int language plpgsql immutable as $$ begin return $1; end $$;
revoke execute on function guarded from public;
create table computed (k int primary key, v int, note text, g int generated always as (guarded(v)) stored);
insert into computed values (1, 1);
grant all on computed to xg_writer;
-- The function is not called for a row that keeps its value
create or replace function guarded(int) returns int language plpgsql immutable as $$ begin raise 'called'; end $$;
set role xg_writer;
merge into computed t using (values (1)) s (k) on t.k = s.k when matched then update set note = 'a' when not matched then insert values (s.k, 1);
update computed set v = 2 where k = 9;
update computed set note = note || 'b' where k = 1;
select * from computed;
reset role;
drop owned by xg_writer;
drop role xg_writer;
