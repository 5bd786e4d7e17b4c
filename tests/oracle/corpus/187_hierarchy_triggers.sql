-- Triggers of tables with partitions or child tables.
-- @exact
create function tell() returns trigger language plpgsql as $$
begin
  raise notice '% % % % on %: % -> %', tg_name, tg_when, tg_level, tg_op, tg_table_name, old, new;
  return case when tg_op = 'DELETE' then old else new end;
end $$;
create function tell_rows() returns trigger language plpgsql as $$
begin
  if tg_op <> 'INSERT' then raise notice 'old: %', (select string_agg(o::text, ' ') from olds o); end if;
  if tg_op <> 'DELETE' then raise notice 'new: %', (select string_agg(n::text, ' ') from news n); end if;
  return null;
end $$;
create table seat (row_number int, guest text) partition by list (row_number);
create table seat_1 partition of seat for values in (1);
create trigger a_row before insert or update of guest or delete on seat for each row execute function tell();
create trigger z_row after insert or update or delete on seat for each row execute function tell();
create table seat_2 (guest text, row_number int) partition by list (guest);
create table seat_2_all partition of seat_2 default;
alter table seat attach partition seat_2 for values in (2);
create view seat_triggers as select t.tgrelid::regclass::text as place, t.tgname, t.tgenabled, t.tgattr::text, p.tgrelid::regclass::text as original from pg_trigger t left join pg_trigger p on p.oid = t.tgparentid where t.tgrelid::regclass::text like 'seat%' order by 1, 2;
select * from seat_triggers;
-- Statement triggers and transition tables are the named table's
create trigger whole before insert or update or delete on seat execute function tell();
create trigger part before insert or update or delete on seat_1 execute function tell();
create trigger came after insert on seat referencing new table as news execute function tell_rows();
create trigger changed after update on seat referencing old table as olds new table as news execute function tell_rows();
create trigger went after delete on seat referencing old table as olds execute function tell_rows();
insert into seat values (2, 'Ann'), (1, 'Bo'), (2, 'Cy');
copy seat from stdin;
1	Di
\.
update seat set row_number = 2, guest = upper(guest) where guest <> 'Cy';
delete from seat where guest = 'Cy';
drop trigger changed on seat;
merge into seat using (values ('BO')) v (g) on guest = g when matched then update set row_number = 1;
drop trigger whole on seat;
drop trigger z_row on seat;
-- Triggers may keep a row from leaving, or from arriving
create function refuse() returns trigger language plpgsql as $$ begin return null; end $$;
create trigger keep before delete on seat_1 for each row execute function refuse();
update seat set row_number = 2 where guest = 'BO';
create trigger shut before insert on seat_1 for each row execute function refuse();
update seat set row_number = 1 where guest = 'DI';
select tableoid::regclass::text, * from seat order by guest;
drop function refuse cascade;
-- A trigger cannot send a new row elsewhere, but an updated one
create function send() returns trigger language plpgsql as $$ begin new.row_number := 2; return new; end $$;
create trigger sender before insert on seat_1 for each row execute function send();
insert into seat values (1, 'Ed');
create or replace trigger sender before insert or update on seat for each row execute function send();
insert into seat values (1, 'Ed');
update seat set guest = guest where guest = 'BO' returning tableoid::regclass::text;
-- Copies follow their original
drop trigger sender on seat_2_all;
-- @differs: PostgreSQL 15 gives this refusal no code of its own (XX000); here it is 0A000
alter trigger sender on seat_2 rename to other;
create or replace trigger sender before insert on seat_2 for each row execute function send();
create trigger part after insert on seat for each row execute function tell();
alter trigger sender on seat rename to part;
alter trigger sender on seat rename to mover;
alter table seat disable trigger mover;
alter table only seat enable always trigger a_row;
create table seat_3 partition of seat for values in (3);
select * from seat_triggers;
alter table seat detach partition seat_2;
select * from seat_triggers where place like 'seat_2%';
drop function send;
create trigger tabled after insert on seat referencing new table as news for each row execute function tell_rows();
create trigger tabled after insert on seat_1 referencing new table as news for each row execute function tell_rows();
-- Heirs have only their own row triggers
create table pet (name text);
create table dog (tricks int) inherits (pet);
create trigger each_pet after update on pet for each row execute function tell();
create trigger each_dog after update on dog for each row execute function tell();
create trigger all_pets after update on pet referencing old table as olds new table as news execute function tell_rows();
create trigger all_dogs after update on dog execute function tell();
insert into pet values ('cat');
insert into dog values ('rex', 2);
update pet set name = name || '!';
create trigger tabled after insert on dog referencing new table as news for each row execute function tell_rows();
-- To transition tables, a row that MERGE moves is deleted and inserted
create table bed (id int, ward int) partition by list (ward);
create table bed_1 partition of bed for values in (1);
create table bed_2 (ward int, id int);
alter table bed attach partition bed_2 for values in (2);
insert into bed values (1, 1), (2, 1), (3, 2);
create trigger changed after update on bed referencing old table as olds new table as news execute function tell_rows();
create trigger added after insert on bed referencing new table as news execute function tell_rows();
create trigger removed after delete on bed referencing old table as olds execute function tell_rows();
merge into bed using (values (1, 2), (2, 1)) v (i, w) on id = i when matched then update set ward = w;
merge into bed using (values (1, 1), (2, 1)) v (i, w) on id = i when matched and w = 0 then delete when matched then update set ward = w when not matched then insert values (i, w);
update bed set ward = 1 where id = 3;
create function refuse_row() returns trigger language plpgsql as 'begin return null; end';
create trigger full_ward before insert on bed_2 for each row execute function refuse_row();
merge into bed using (values (1, 2)) v (i, w) on id = i when matched and w = 0 then delete when matched then update set ward = w when not matched then insert values (i, w);
select * from bed order by id;
