-- Rows inserted and copied into partitioned tables.
-- @exact
create table parcel (id int, zone text, grams int default 100, note text, primary key (id, zone), check (grams > 0)) partition by list (zone);
create table parcel_north partition of parcel (grams default 7, note not null) for values in ('n', 'nn');
create table parcel_south (note text, gone int, zone text not null, grams int, id int not null, constraint parcel_grams_check check (grams > 0)) partition by range (id);
alter table parcel_south drop column gone;
create table parcel_south_low partition of parcel_south for values from (minvalue) to (100);
create table parcel_south_high partition of parcel_south (check (grams < 500)) for values from (100) to (200);
alter table parcel attach partition parcel_south for values in ('s');
-- The named table's defaults count, and columns go by name
insert into parcel (id, zone, note) values (1, 'n', 'a'), (2, 's', 'b'), (150, 's', 'c'), (3, 'nn', 'd') returning tableoid::regclass::text, *;
insert into parcel_north (id, zone, note) values (4, 'n', 'e') returning tableoid::regclass::text, *;
insert into parcel values (5, 's', 5, 'one row') returning tableoid::regclass::text, parcel;
-- Rows that have no place, or break a partition's own rules
insert into parcel values (6, 'w');
insert into parcel values (200, 's');
insert into parcel values (6, 'n');
insert into parcel values (160, 's', 900, 'heavy');
insert into parcel values (161, 's', 1, 'fine'), (6, 'n', 1, null), (7, 'w', 1, 'later');
insert into parcel values (2, 's');
insert into parcel_south (id, zone) values (8, 'n');
insert into parcel_south_low (id, zone) values (100, 's');
insert into parcel_south_low (id, zone) values (9, 'n');
insert into parcel_south_high (id, zone, grams) values (9, 's', 900);
-- A default partition takes the rest, and nothing else
create table parcel_rest partition of parcel default;
insert into parcel values (6, 'w') returning tableoid::regclass::text;
insert into parcel_rest values (7, 'n');
-- ON CONFLICT
insert into parcel values (2, 's', 11, 'again'), (10, 's', 12, 'new'), (1, 'n', 13, 'again') on conflict (id, zone) do update set grams = parcel.grams + excluded.grams, note = excluded.note || parcel.tableoid::regclass::text returning tableoid::regclass::text, *;
insert into parcel values (2, 's'), (11, 's') on conflict do nothing returning id;
insert into parcel values (2, 's') on conflict on constraint parcel_pkey do update set note = 'no' where parcel.grams < 0 returning id;
insert into parcel values (2, 's') on conflict (id, zone) do update set id = 170;
insert into parcel values (2, 's'), (2, 's') on conflict (id, zone) do update set note = 'twice';
insert into parcel values (2, 's') on conflict (id) do nothing;
-- COPY
copy parcel (zone, id, note) from stdin;
s	20	x
n	21	y
e	22	z
s	120	w
\.
copy parcel (zone, id, note) from stdin;
s	23	x
s	300	y
\.
copy parcel (zone, id, note) from stdin;
s	23	x
n	24	\N
n	oops	y
\.
copy parcel (zone, id, note) from stdin;
s	23	x
s	20	y
\.
copy parcel_south_low (zone, id) from stdin;
s	150
\.
select tableoid::regclass::text, * from parcel order by id, zone;
-- Keys that are expressions, generated columns, hashes
create table word (text text, size int generated always as (length(text)) stored) partition by list (lower(left(text, 1)));
create table word_a partition of word for values in ('a', null);
insert into word values ('Apple'), (null) returning tableoid::regclass::text, *;
insert into word values ('Pear');
create table token (n int, tag text) partition by hash (n);
create table token_0 partition of token for values with (modulus 2, remainder 0);
create table token_1 partition of token for values with (modulus 4, remainder 1);
insert into token select n, 'x' from generate_series(1, 30) n;
create table token_3 partition of token for values with (modulus 4, remainder 3);
insert into token select n, 'x' from generate_series(1, 3000) n;
select tableoid::regclass::text, count(*), sum(n) from token group by 1 order by 1;
-- Errors show what the role may see of the named table
create role parcel_clerk;
grant insert (id, zone), select (note) on parcel to parcel_clerk;
grant insert on word to parcel_clerk;
set role parcel_clerk;
insert into parcel (id, zone) values (30, 's');
insert into parcel (id, zone) values (31, 'n');
insert into parcel (id, zone) values (500, 's');
insert into word values ('Plum');
insert into parcel_north values (32, 'n', 1, 'x');
reset role;
drop table parcel, word;
drop role parcel_clerk;
