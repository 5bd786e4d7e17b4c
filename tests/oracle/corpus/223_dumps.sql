-- What dumps and maintenance tools ask within one session.
-- Exporting a snapshot
-- @exact
select pg_export_snapshot() ~ '^[0-9A-F]{8}-[0-9A-F]{8}-1$';
begin;
-- @simple
select pg_export_snapshot() like '%-1', pg_export_snapshot() like '%-2';
savepoint inside;
select pg_export_snapshot();
rollback;
-- Importing one
set transaction snapshot '00000003-0000001B-1';
begin;
set transaction snapshot '00000003-0000001B-1';
rollback;
begin isolation level repeatable read;
set transaction snapshot 'no snapshot';
rollback;
begin isolation level repeatable read;
set transaction snapshot '0000FFFF-0000001B-1';
rollback;
begin isolation level repeatable read;
set local transaction snapshot '00000003-0000001B-1';
rollback;
begin isolation level serializable;
select 1;
set transaction snapshot '00000003-0000001B-1';
rollback;
begin isolation level serializable;
savepoint inside;
set transaction snapshot '00000003-0000001B-1';
rollback;
-- vacuumdb and reindexdb name the system's tables too
vacuum pg_catalog.pg_am;
vacuum (analyze, freeze) information_schema.sql_features;
analyze pg_catalog.pg_am;
vacuum pg_catalog.pg_tables;
reindex table pg_catalog.pg_am;
reindex table pg_catalog.pg_tables;
create role dump_guest;
set role dump_guest;
vacuum pg_catalog.pg_am;
reindex table pg_catalog.pg_am;
reset role;
drop role dump_guest;
-- pg_restore --clean --if-exists drops from schemas that are not there
drop type if exists nowhere.t;
drop foreign table if exists nowhere.t;
alter foreign table if exists only nowhere.t alter column a drop default;
-- A column named exclude, as Zabbix has it
create table filter (id int, exclude integer default '0' not null, exclude (id with =));
insert into filter (id, exclude) values (1, 2);
alter table filter drop exclude;
alter table filter add exclude text;
select id, exclude from filter where exclude is null;
