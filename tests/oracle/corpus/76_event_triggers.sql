-- Event triggers: when they fire, and what they are told.
-- @exact
create function announce() returns event_trigger language plpgsql as $$
begin raise notice '% of %', tg_event, tg_tag; end $$;
create function list_made() returns event_trigger language plpgsql as $$
declare c record;
begin
  for c in select * from pg_event_trigger_ddl_commands() loop
    raise notice '%: % % in % (%)', c.command_tag, c.object_type, c.object_identity, c.schema_name, c.objsubid;
  end loop;
end $$;
create function list_gone() returns event_trigger language plpgsql as $$
declare o record;
begin
  for o in select * from pg_event_trigger_dropped_objects() order by object_identity collate "C", object_type loop
    raise notice '% % % % % % %', o.object_type, o.object_identity, o.object_name, o.original, o.normal, o.is_temporary, o.address_names;
  end loop;
end $$;
create function rewriting() returns event_trigger language plpgsql as $$
begin
  raise notice '% for %', pg_event_trigger_table_rewrite_oid()::regclass, pg_event_trigger_table_rewrite_reason();
end $$;
create function veto() returns event_trigger language plpgsql as $$
begin raise exception 'no % today', tg_tag; end $$;
create event trigger bad on sunrise execute function announce();
create event trigger bad on sql_drop execute function now();
create event trigger bad on sql_drop execute function nothing();
create event trigger bad on sql_drop execute function announce(1);
create event trigger bad on sql_drop when colour in ('red') execute function announce();
create event trigger bad on sql_drop when tag in ('drop anchor') execute function announce();
create event trigger bad on sql_drop when tag in ('drop role') execute function announce();
create event trigger bad on sql_drop when tag in ('drop view') and tag in ('drop type') execute function announce();
create event trigger bad on table_rewrite when tag in ('drop view') execute function announce();
select * from pg_event_trigger_dropped_objects();
select command_tag from pg_event_trigger_ddl_commands();
select pg_event_trigger_table_rewrite_oid();
select pg_event_trigger_table_rewrite_reason();
create event trigger opening on ddl_command_start when tag in ('create view', 'DROP VIEW') execute procedure announce();
create event trigger opening on sql_drop execute function announce();
drop view if exists nothing;
alter event trigger opening enable replica;
drop view if exists nothing;
set session_replication_role = replica;
drop view if exists nothing;
reset session_replication_role;
alter event trigger opening disable;
alter event trigger nothing disable;
create event trigger made on ddl_command_end execute function list_made();
create event trigger gone on sql_drop execute function list_gone();
create event trigger rewritten on table_rewrite execute function rewriting();
alter event trigger made rename to gone;
select evtname, evtevent, evtenabled, evttags from pg_event_trigger order by 1;
create schema yard;
create table yard.shed (id serial primary key, n int check (n > 0), m int default 1);
create table if not exists yard.shed ();
insert into yard.shed (n) values (1);
create index shed_n on yard.shed (n);
create view yard.sheds as select id from yard.shed;
create function yard.f(int) returns int return 1;
alter function yard.f rename to g;
create type yard.mood as enum ('calm');
create domain yard.small as int check (value < 9);
create type yard.spot as (x int);
alter type yard.spot add attribute y int;
create rule quiet as on delete to yard.shed do instead nothing;
comment on column yard.shed.n is 'count';
comment on index yard.shed_n is 'by count';
grant select on yard.shed to public;
alter table yard.shed rename m to k;
alter table yard.shed add r float8 default random();
alter table yard.shed alter r type int;
alter table yard.shed add plain int default 3;
select id, n, plain from yard.shed;
alter table yard.shed drop k;
create table yard.copy as select 1 as a;
truncate yard.copy;
create temp table fleeting (a int);
drop table fleeting;
create event trigger forbid on ddl_command_end when tag in ('CREATE INDEX', 'DROP TABLE') execute function veto();
create index copy_a on yard.copy (a);
drop table yard.copy;
select to_regclass('yard.copy_a')::text, to_regclass('yard.copy')::text;
drop function veto;
drop event trigger forbid;
drop index yard.shed_n;
drop rule quiet on yard.shed;
drop view yard.sheds;
drop schema yard cascade;
create role corpus_watcher;
alter event trigger made owner to corpus_watcher;
set role corpus_watcher;
create event trigger bad on sql_drop execute function announce();
alter event trigger made disable;
drop event trigger made;
reset role;
drop role corpus_watcher;
drop event trigger if exists made, gone, nothing, rewritten, opening;
drop event trigger made;
