-- postgres_fdw, as far as no server is asked

create extension postgres_fdw;
select extversion from pg_extension where extname = 'postgres_fdw';
select fdwname, fdwhandler::regproc::text, fdwvalidator::regproc::text from pg_foreign_data_wrapper;

-- Options

create server s foreign data wrapper postgres_fdw options (host '127.0.0.1', port '0', fetch_size '10');
alter server s options (add colour 'red');
alter server s options (add password 'secret');
alter server s options (add updatable 'perhaps');
alter server s options (set fetch_size '0');
alter server s options (add batch_size 'many');
alter server s options (add fdw_startup_cost '-1');
alter server s options (add fdw_tuple_cost 'high');
alter server s options (add use_remote_estimate 'off', add keep_connections 'off', add extensions 'plpgsql');
alter foreign data wrapper postgres_fdw options (add host 'h');
create foreign table f (a int options (table_name 't')) server s;
create foreign table f (a int) server s options (column_name 'c');
create foreign table f (a int options (column_name 'c'), b text) server s options (table_name 't');

-- What is refused before a connection is made

select * from f;
create user mapping for current_user server s options (host 'h');
create user mapping for current_user server s;
alter foreign table f options (add updatable 'false', add truncatable 'false');
insert into f values (1);
update f set a = 1;
delete from f;
truncate f;
merge into f using (values (1)) v (a) on f.a = v.a when matched then delete;
import foreign schema public from server s into public options (import_all 'true');
import foreign schema public from server s into nowhere;

-- Connections

select * from postgres_fdw_get_connections();
select postgres_fdw_disconnect('s');
select postgres_fdw_disconnect('none');
select postgres_fdw_disconnect_all();

drop extension postgres_fdw;
drop extension postgres_fdw cascade;
