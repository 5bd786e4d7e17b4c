create role r541_crew;
create role r541_ann;
create role r541_ben;
create role r541_cat noinherit;
create table cargo (n int);
grant select on cargo to r541_crew;
grant create on schema public to public;
grant create on database corpus_541 to public;
create view powers as select rolname, pg_has_role(oid, 'r541_crew', 'member') m, pg_has_role(oid, 'r541_crew', 'usage') u, pg_has_role(oid, 'r541_crew', 'set') s, pg_has_role(oid, 'r541_crew', 'set with admin option') a from pg_roles where rolname like 'r541%';

-- Options
grant r541_crew to r541_ann with inherit false;
grant r541_crew to r541_ben with set false;
grant r541_crew to r541_cat with inherit option, admin true;
select * from powers;
select member::regrole::text, admin_option, inherit_option, set_option from pg_auth_members where roleid = 'r541_crew'::regrole;
grant r541_crew to r541_ann with inherit false;
grant r541_crew to r541_ann with steer true;
grant r541_crew to r541_ann with set;
grant r541_crew to r541_ann with set on;
revoke steer option for r541_crew from r541_ann;
set session authorization r541_ann;
select * from cargo;
set role r541_crew;
select * from cargo;
set session authorization r541_ben;
select * from cargo;
set role r541_crew;
select set_config('role', 'r541_crew', false);
create table bag (n int);
alter table bag owner to r541_crew;
create function one() returns int return 1;
alter function one() owner to r541_crew;
create schema hold authorization r541_crew;
select lo_create(54100);
alter large object 54100 owner to r541_crew;
reassign owned by r541_ben to r541_crew;
reset session authorization;
grant r541_crew to r541_ben with set true;
set session authorization r541_ben;
alter table bag owner to r541_crew;
reset session authorization;
revoke inherit option for r541_crew from r541_ben;
revoke set option for r541_crew from r541_ann;
select * from powers;
begin;
grant r541_crew to r541_cat with admin false, set false;
select * from powers;
rollback;
select * from powers;

-- Every link of a chain needs the option
revoke r541_crew from r541_ann, r541_ben;
grant r541_cat to r541_ben with set false;
grant r541_ben to r541_ann;
select * from powers;
grant r541_cat to r541_ben with set true, inherit false;
select * from powers;
revoke r541_cat from r541_ben;
revoke r541_ben from r541_ann;

-- Grantors
grant r541_crew to r541_ann with inherit true granted by r541_ben;
grant r541_crew to r541_ben with admin option, inherit true granted by r541_cat;
grant r541_crew to r541_ann with inherit true granted by r541_ben;
grant r541_crew to r541_cat with admin true granted by r541_ben;
select member::regrole::text, grantor::regrole::text from pg_auth_members where roleid = 'r541_crew'::regrole;
revoke set option for r541_crew from r541_ann granted by r541_cat;
revoke r541_crew from r541_cat;
revoke admin option for r541_crew from r541_cat restrict;
drop role r541_cat;
set role r541_ben;
revoke set option for r541_crew from r541_ben granted by r541_cat;
-- @only18
grant r541_crew to r541_ann granted by r541_cat;
alter group r541_crew drop user r541_ann;
reset role;
grant r541_crew to r541_ann with set false granted by r541_ben;
grant r541_crew to r541_ann with inherit false;
select * from powers;
revoke admin option for r541_crew from r541_cat cascade;
select * from powers;
grant r541_crew to r541_ben;
alter role r541_ben noinherit;
-- @only18
select * from powers;

-- CREATEROLE
create role r541_boss createrole;
set session authorization r541_boss;
set createrole_self_grant = 'inherit';
create role r541_hand;
select pg_has_role('r541_hand', 'usage'), pg_has_role('r541_hand', 'set'), pg_has_role('r541_hand', 'member with admin option');
select grantor::regrole::text, admin_option from pg_auth_members where roleid = 'r541_hand'::regrole;
alter role r541_hand connection limit 2;
alter role r541_hand set work_mem = '5MB';
comment on role r541_hand is 'hired';
-- @only18
alter role r541_hand createdb;
-- @only18
alter role r541_hand replication;
-- @only18
alter role r541_ann login;
-- @only18
alter role r541_ann password 'taken over';
-- @only18
alter role r541_ann set work_mem = '5MB';
-- @only18
comment on role r541_ann is 'not mine';
-- @only18
grant pg_read_server_files to r541_boss;
-- @only18
revoke r541_crew from r541_ann;
-- @only18
drop role r541_cat;
reset session authorization;
drop role r541_boss, r541_hand;
drop owned by r541_crew, r541_ben;
drop role r541_crew, r541_ann, r541_ben;
-- @only18
drop role r541_cat;
