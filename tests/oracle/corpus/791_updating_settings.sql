-- UPDATE of pg_settings stands for SET
update pg_settings set setting = '-1' where name = 'jit_above_cost';
show jit_above_cost;
update pg_catalog.pg_settings s set setting = s.setting::int * 2 where s.name = 'work_mem';
show work_mem;
update pg_settings set setting = default where name = 'work_mem';
show work_mem;
update pg_settings set setting = '1' where name = 'no_such_setting';
update pg_settings set setting = 'much' where name = 'work_mem';
update pg_settings set setting = '1' where name = 'server_version';
update pg_settings set name = 'other', setting = '5MB' where name = 'work_mem';
update pg_settings set nothing = '1';
update pg_settings set setting = '5MB' where name = 'work_mem' returning name;
update pg_settings p set setting = v.value from (values ('lock_timeout', '7s'), ('extra_float_digits', '2')) v (name, value) where v.name = p.name and v.name like 'l%';
select current_setting('lock_timeout'), current_setting('extra_float_digits');

-- It belongs to the transaction
begin;
update pg_settings set setting = '6MB' where name = 'work_mem';
show work_mem;
rollback;
show work_mem;
do $$ begin update pg_settings set setting = '7MB' where name = 'work_mem'; end $$;
show work_mem;

-- Every role may, within its rights
create role settings_updater;
set role settings_updater;
select has_table_privilege('pg_settings', 'update'), has_table_privilege('pg_settings', 'delete');
update pg_settings set setting = '8MB' where name = 'work_mem';
update pg_settings set setting = 'replica' where name = 'session_replication_role';
update pg_settings set setting = (select min(rolname) from pg_authid) where name = 'application_name';
reset role;
drop role settings_updater;
reset all;
