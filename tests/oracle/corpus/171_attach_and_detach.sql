-- Partitions come and go.
create table meter (id int not null, zone text, v int check (v >= 0)) partition by range (id);
create table meter_1 partition of meter for values from (0) to (10);
create table loose (gone int, v int, zone text, id int);
alter table loose drop gone;
alter table meter attach partition loose for values from (10) to (20);
alter table loose alter id set not null;
alter table meter attach partition loose for values from (10) to (20);
alter table loose add constraint meter_v_check check (v >= 0), add extra int;
alter table meter attach partition loose for values from (10) to (20);
alter table loose drop extra;
insert into loose values (1, 'a', 15), (1, 'b', 25);
alter table meter attach partition loose for values from (10) to (20);
alter table meter attach partition loose for values from (5) to (30);
alter table meter attach partition meter for values from (10) to (30);
alter table meter_1 attach partition loose for values from (10) to (30);
alter table meter attach partition nosuch default;
alter table if exists nosuch attach partition loose default;
begin;
alter table meter attach partition loose for values from (10) to (30);
select * from meter order by id;
rollback;
select count(*) from meter;
alter table meter attach partition loose for values from (10) to (30);
alter table meter attach partition loose for values from (30) to (40);
select attname, attislocal, attinhcount from pg_attribute where attrelid = 'loose'::regclass and attnum > 0 and not attisdropped order by attnum;
insert into loose values (1, 'c', 31);

-- A default partition gives up no rows, at any depth.
create table rest (like meter including constraints) partition by list (zone);
create table rest_a partition of rest for values in ('a');
insert into rest values (5, 'a', 0);
alter table meter attach partition rest default;
update rest set id = 45;
alter table meter attach partition rest default;
create table meter_4 partition of meter for values from (40) to (50);
create table meter_5 partition of meter for values from (50) to (60);
insert into rest values (55, 'a', 0);
alter table meter detach partition meter_5 concurrently;
drop table meter_5;
insert into rest values (55, 'a', 0);
alter table meter detach partition rest_a;
alter table meter detach partition rest;
select relispartition, relpartbound is null from pg_class where relname = 'rest';
select conislocal, coninhcount from pg_constraint where conrelid = 'rest'::regclass;

begin;
alter table meter detach partition loose concurrently;
rollback;
alter table meter detach partition loose finalize;
alter table meter detach partition loose concurrently;
select conname, pg_get_constraintdef(oid) from pg_constraint where conrelid = 'loose'::regclass order by 1;
select count(*) from meter;

-- A check that may be NULL proves too little.
create table kind (k int) partition by list (k);
create table maybe (k int check (k in (1, 2)));
insert into maybe values (null);
alter table kind attach partition maybe for values in (1, 2, 3);
alter table kind attach partition maybe for values in (1, 2, null);
create table unchecked (k int not null);
insert into unchecked values (9);
alter table unchecked add check (k = 4) not valid;
alter table kind attach partition unchecked for values in (4);
create table kin (k int);
create table heir () inherits (kin);
alter table kind attach partition kin for values in (5);
alter table kind attach partition heir for values in (5);
create temp table fleeting (k int);
alter table kind attach partition fleeting for values in (5);

-- TRUNCATE, LOCK and DROP reach everything below.
insert into heir values (1);
truncate only kin;
select count(*) from kin;
truncate only kind;
truncate kind, kin;
select (select count(*) from maybe), (select count(*) from heir);
begin;
lock kind in share mode;
lock only kin in exclusive mode;
select relation::regclass::text, mode from pg_locks where pid = pg_backend_pid() and mode in ('ShareLock', 'ExclusiveLock') and locktype = 'relation' order by 1;
commit;
create view over_maybe as select * from maybe;
drop table kind;
drop table kind cascade;
select to_regclass('maybe');
begin;
create temp table brief (k int) partition by list (k) on commit drop;
create temp table brief_1 partition of brief for values in (1) on commit drop;
create temp table brief_2 partition of brief for values in (2);
commit;
select to_regclass('brief_2');

-- How a table is kept.
create unlogged table quick (id serial primary key, t text compression pglz);
create unlogged sequence quick_numbers;
create unlogged table quick_copy as select 1 as n;
select 1 as n into unlogged quick_into;
select relname, relpersistence from pg_class where relname like 'quick%' order by 1;
create table bad (id int references quick);
create unlogged table pg_temp.bad (n int);
create table bad (n int compression pglz);
create table bad (n int) using btree;
create table bad using nosuch as select 1;
alter table quick alter t set storage external;
create table alike (like quick including storage including compression);
create table unlike (like quick);
select attrelid::regclass::text, attstorage, attcompression from pg_attribute where attname = 't' and attrelid in ('alike'::regclass, 'unlike'::regclass) order by 1;

-- A check's time is the one that its author meant, whoever attaches the table.
create table hourly (at timestamptz not null) partition by range (at);
set timezone = 'Asia/Tokyo';
create table eastern (at timestamptz not null check (at >= '2020-01-01'));
insert into eastern values ('2020-01-01');
set timezone = 'UTC';
select pg_get_constraintdef(oid) from pg_constraint where conrelid = 'eastern'::regclass;
alter table hourly attach partition eastern for values from ('2020-01-01') to (maxvalue);
select pg_relation_size('hourly');
truncate eastern;
select pg_relation_filenode('hourly'), pg_filenode_relation(0, pg_relation_filenode('eastern'))::text;
