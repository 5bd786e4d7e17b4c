-- Triggers, event triggers and rules in the catalogs.
-- @exact
create schema aside;
create role watching_user;
create table account (gone int, id int primary key, owner varchar(9), "Sum" numeric);
alter table account drop gone;
create table entry (account_id int references account on delete cascade deferrable, what text, parts int[]);
create view rich as select distinct id, owner from account;
create function pass() returns trigger language plpgsql as 'begin return new; end';
create function aside.pass() returns trigger language plpgsql as 'begin return new; end';
create function odd(int) returns bool language sql immutable return $1 % 2 = 1;
create trigger plain before insert on account execute procedure pass();
create trigger "All Events" after truncate or update or delete or insert on account execute function aside.pass(1, 'it''s', word, 2.50, 'ü');
create trigger some_columns before update of "Sum", owner or insert on account for each row when (new.owner <> 'bank' and (odd(new.id) or new."Sum" > 0)) execute function pass();
create trigger whole_row before update on account for each row when (old is distinct from new) execute function pass();
create trigger by_case after delete on account for each row when (case old.id when 1 then true end) execute function pass();
create trigger both_tables after update on entry referencing new table as "New" old table o execute function pass();
create constraint trigger late after insert on entry from account initially deferred for each row execute function pass();
create constraint trigger at_once after update of what on entry for each row execute function pass();
create trigger idle before update on entry for each row execute function suppress_redundant_updates_trigger();
create trigger through instead of insert or delete on rich for each row execute function pass();
alter table account disable trigger plain, enable always trigger whole_row, enable replica trigger by_case;
comment on trigger through on rich is 'on a view';
comment on constraint late on entry is 'at commit';

-- Triggers
select tgname, tgrelid::regclass::text, tgfoid::regproc::text, tgtype, tgenabled, tgconstrrelid::regclass::text, tgconstraint <> 0, tgdeferrable, tginitdeferred from pg_trigger where not tgisinternal;
select tgname, tgnargs, tgattr::text, tgargs, tgqual is null, tgoldtable, tgnewtable from pg_trigger where not tgisinternal;
select pg_get_triggerdef(oid) from pg_trigger where not tgisinternal;
select pg_get_triggerdef(oid, true) from pg_trigger where not tgisinternal;
select regexp_replace(pg_get_triggerdef(oid), '\d+', ''), tgtype, tgconstrindid::regclass::text from pg_trigger where tgisinternal;
select conname, condeferrable, condeferred, connoinherit, pg_get_constraintdef(oid), obj_description(oid, 'pg_constraint') from pg_constraint where contype = 't';
select pg_get_triggerdef(1), pg_get_triggerdef('account'::regclass), pg_get_triggerdef(4294967295), pg_get_ruledef(4294967295), pg_get_ruledef('rich'::regclass);
select i.* from pg_trigger, pg_identify_object(2620, oid, 0) i where not tgisinternal;
select distinct pg_describe_object(classid, objid, 0), pg_describe_object(refclassid, refobjid, refobjsubid), deptype from pg_depend join pg_trigger t on t.oid in (objid, refobjid) where not tgisinternal;
select to_jsonb(t) from information_schema.triggers t;
select to_jsonb(t) from information_schema.triggered_update_columns t;
grant select on entry to watching_user;
grant update on account to watching_user;
set role watching_user;
select distinct trigger_name::text, action_condition::text from information_schema.triggers;
reset role;
\d account
\d entry
\d rich
\dft
alter table entry disable trigger all;
select tgrelid::regclass::text, tgfoid::regproc, tgenabled from pg_trigger where tgisinternal;
alter table entry enable trigger all;
create temp table scratch (n int);
create trigger brief after insert on scratch execute function pass();
select pg_get_triggerdef(oid), pg_get_triggerdef(oid, true) from pg_trigger where tgrelid = 'scratch'::regclass;

-- Rules
create rule nothing_done as on delete to rich do instead nothing;
create rule one_row as on insert to account where new."Sum" > 0 do insert into entry values (new.id, 'opened', null);
create rule many_rows as on update to account do insert into entry (what, parts[1]) values (old.owner, 1), (default, new.id);
create rule several as on delete to account where exists (select from entry where account_id = old.id) do (delete from entry e using rich where e.account_id = old.id; update entry set what = default, parts = '{}');
create rule "Told" as on insert to entry do notify "Entries", 'it''s new';
create rule told_twice as on delete to entry do (notify a; select old.*, 1, odd(2));
create rule changed as on update to rich do instead update account set owner = new.owner where id = old.id returning id + 0, owner;
create rule upserted as on insert to rich do instead insert into account as a select new.* on conflict on constraint account_pkey do update set (owner, "Sum") = (select excluded.owner, 0) where a.id in (select id from account a);
create rule with_others as on update to entry do instead with moved as (delete from scratch returning *) insert into scratch select n from moved;
select definition from pg_rules where rulename = 'nothing_done';
select definition from pg_rules where rulename = 'one_row';
select definition from pg_rules where rulename = 'many_rows';
select definition from pg_rules where rulename = 'several';
select definition from pg_rules where rulename = 'Told';
select definition from pg_rules where rulename = 'told_twice';
select definition from pg_rules where rulename = 'changed';
select definition from pg_rules where rulename = 'upserted';
select definition from pg_rules where rulename = 'with_others';
create unique index on scratch (abs(n)) where n > 0;
create rule guarded as on insert to entry where not exists (select from scratch where n = '1' and new.parts <> array[]::int[]) do insert into scratch values ('2.50'::numeric + new.account_id) on conflict (abs(n)) where n > 0 do nothing;
select definition from pg_rules where rulename = 'guarded';
drop rule guarded on entry;
drop table scratch cascade;
alter table account disable rule one_row, enable always rule several;
comment on rule "Told" on entry is 'for listeners';
select rulename, ev_class::regclass::text, ev_type, ev_enabled, is_instead, obj_description(oid, 'pg_rewrite') from pg_rewrite where ev_class > 16383;
select pg_get_ruledef(oid), pg_get_ruledef(oid, true) from pg_rewrite where ev_class = 'rich'::regclass and ev_type = '1';
select i.* from pg_rewrite, pg_identify_object_as_address(2618, oid, 0) i where ev_class > 16383;
select relname, relhasrules, relhastriggers from pg_class where relnamespace = 'public'::regnamespace;
select tablename, hasrules, hastriggers from pg_tables where schemaname = 'public';
select to_jsonb(v) from information_schema.views v where table_name = 'rich';
select is_updatable::text from information_schema.columns where table_name = 'rich';
alter table entry rename to posting;
alter table posting set schema aside;
alter table account rename "Sum" to total;
alter function odd rename to uneven;
\d account
\d+ rich
\d aside.posting
\dd

-- Event triggers
create function on_ddl() returns event_trigger language plpgsql as 'begin end';
create event trigger starting on ddl_command_start when tag in ('create table', 'Drop View') execute function on_ddl();
create event trigger "Dropping" on sql_drop execute function on_ddl();
alter event trigger "Dropping" enable replica;
comment on event trigger starting is 'before all';
select evtname, evtevent, evtfoid::regproc::text, evtenabled, evttags from pg_event_trigger;
select pg_describe_object(classid, objid, 0), pg_describe_object(refclassid, refobjid, 0), deptype from pg_depend where classid = 'pg_event_trigger'::regclass;
\dy
\dy+ s*
drop owned by watching_user;
drop role watching_user;
