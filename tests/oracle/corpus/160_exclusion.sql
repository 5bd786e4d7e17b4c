-- Exclusion constraints: definitions, every way to write a row, deferral, and how they are shown.
-- Referential actions
create table owner (id int primary key);
create table owned (owner int default 1 references owner on delete set default, exclude (owner with =));
insert into owner values (1), (2);
insert into owned values (1), (2);
delete from owner where id = 2;
-- Other writes
-- @exact
create extension btree_gist;
create table booking (id int primary key, room int, during int4range, cancelled bool default false, exclude using gist (room with =, during with &&) where (not cancelled));
insert into booking values (1, 1, '[1,5)'), (2, 1, '[5,9)'), (3, 2, '[1,9)');
insert into booking values (4, 1, '[4,6)');
insert into booking values (1, 1, '[1,5)');
insert into booking values (4, 3, '[1,3)'), (5, 3, '[2,4)');
insert into booking values (4, 1, '[4,6)', true);
insert into booking values (5, null, '[1,9)'), (6, 1, null), (7, 1, 'empty'), (8, 1, 'empty');
update booking set cancelled = false where id = 4;
update booking set during = '[0,4)' where id = 1;
update booking set during = '[0,6)' where id = 1;
update booking set id = id + 100;
update booking set room = 2 where id = 102;
insert into booking values (9, 2, '[3,4)') on conflict do nothing;
insert into booking values (9, 2, '[3,4)'), (10, 4, '[3,4)'), (11, 4, '[3,5)') on conflict on constraint booking_room_during_excl do nothing;
insert into booking values (12, 2, '[3,4)') on conflict (id) do nothing;
insert into booking values (10, 2, '[3,4)') on conflict (id) do nothing;
insert into booking values (10, 2, '[3,4)') on conflict (id) do update set room = excluded.room;
insert into booking values (12, 2, '[3,4)') on conflict on constraint booking_room_during_excl do update set room = 9;
insert into booking values (12, 2, '[3,4)') on conflict (room, during) do nothing;
merge into booking using (values (20)) v (n) on id = n when not matched then insert values (n, 2, '[8,10)');
merge into booking using (values (10)) v (n) on id = n when matched then update set room = 2;
with gone as (delete from booking where id = 103 returning *) insert into booking select 13, room, during from gone;
copy booking (id, room, during) from stdin;
30	7	[1,3)
31	7	[2,3)
\.
select * from booking order by id;
select conname, contype, conkey, condeferrable, pg_get_constraintdef(oid), conexclop::regoperator[] from pg_constraint where conrelid = 'booking'::regclass order by 1;
select indisexclusion, indisunique, indimmediate, pg_get_indexdef(indexrelid) from pg_index where indrelid = 'booking'::regclass order by 4;
select constraint_name from information_schema.table_constraints where table_name = 'booking' and constraint_type <> 'CHECK' order by 1;
select count(*) from information_schema.key_column_usage where table_name = 'booking';
select count(*) from information_schema.constraint_column_usage where table_name = 'booking';
\d booking
create table booking_copy (like booking including all);
insert into booking_copy values (1, 1, '[1,3)'), (2, 1, '[2,4)');
insert into booking_copy values (1, 1, '[1,3)'), (2, 2, '[2,4)');
alter table booking_copy alter column room type int using 1;
drop index booking_room_during_excl;
alter table booking rename constraint booking_room_during_excl to no_overlap;
alter table booking rename column room to place;
insert into booking values (14, 1, '[1,2)');
alter table booking alter column place type bigint;
insert into booking values (14, 1, '[1,2)');
alter table booking drop constraint no_overlap;
insert into booking values (14, 1, '[1,2)');
-- Rows that are there already
create table spans (a int4range, b text);
insert into spans values ('[1,3)', 'x'), ('[2,4)', 'X');
alter table spans add exclude using gist (a with &&);
alter table spans add constraint one_name exclude (lower(b) with =);
alter table spans add constraint one_name exclude using hash (b with =) with (fillfactor = 80);
insert into spans values (null, 'x');
alter table spans add constraint apart exclude using gist (a with -|-) include (b);
insert into spans values ('[4,5)', 'y');
select pg_get_constraintdef(oid) from pg_constraint where conrelid = 'spans'::regclass order by 1;
alter table spans drop column a;
select conname from pg_constraint where conrelid = 'spans'::regclass;
-- Other operators
create table zoo (cage int, animal text, exclude using gist (cage with =, animal with <>));
insert into zoo values (1, 'zebra'), (1, 'zebra'), (2, 'lion');
insert into zoo values (2, 'zebra');
create table nets (n cidr, exclude using gist (n inet_ops with &&));
insert into nets values ('10.0.0.0/8'), ('192.168.0.0/24');
insert into nets values ('10.1.0.0/16');
create table discs (c circle, exclude using gist (c with &&));
insert into discs values ('<(0,0),1>'), ('<(1.5,1.5),1>');
insert into discs values ('<(-1,0),1>');
create table numbers (x float8, exclude (x with operator(pg_catalog.=)));
insert into numbers values ('NaN'), (0);
insert into numbers values ('NaN');
insert into numbers values ('-0');
alter table numbers add exclude using gist (x with =);
-- Definitions that are refused
create table bad (a int4range, exclude using gist (a with @>));
create table bad (a int, exclude (a with <));
create table bad (a int, exclude (a with <>));
create table bad (a int, exclude (a with &&));
create table bad (a int[], exclude using gin (a with &&));
create table bad (a int, exclude using brin (a with =));
create table bad (a int, exclude using nosuch (a with =));
create table bad (a int, exclude (b with =));
create table bad (a json, exclude (a with =));
create table bad (a int, exclude (a with =) not valid);
create table bad (a int, unique (a) no inherit);
create table bad (a int, check (a > 0) deferrable);
create table bad (a int, exclude (a with =) where (random() > 0));
create table bad (a int, constraint zoo exclude (a with =));
create table exclude (exclude int);
-- Deferral
create table slots (id int, s int4range, constraint slot exclude using gist (s with &&) deferrable);
insert into slots values (1, '[1,2)'), (2, '[2,3)'), (3, '[3,4)');
update slots set s = int4range(lower(s) + 1, upper(s) + 1);
insert into slots values (4, '[2,3)');
insert into slots values (4, '[2,3)') on conflict do nothing;
begin;
set constraints slot deferred;
insert into slots values (4, '[2,4)');
delete from slots where id in (1, 2);
commit;
begin;
set constraints all deferred;
insert into slots values (5, '[4,6)');
update slots set s = '[8,9)' where id = 5;
set constraints all immediate;
set constraints all deferred;
savepoint a;
insert into slots values (6, '[4,6)');
rollback to a;
commit;
begin;
set constraints all deferred;
insert into slots values (6, '[4,6)');
commit;
select * from slots order by id;
create table later (s int4range, exclude using gist (s with -|-) deferrable initially deferred);
begin;
insert into later values ('[1,2)'), ('[2,3)');
delete from later where s = '[2,3)';
commit;
insert into later values ('[2,3)');
select pg_get_constraintdef(oid), condeferred from pg_constraint where conrelid = 'later'::regclass;
-- Who may not read the key is not told it
create role exclusion_guest;
grant insert on zoo to exclusion_guest;
set role exclusion_guest;
insert into zoo values (2, 'zebra');
reset role;
drop owned by exclusion_guest;
drop role exclusion_guest;
