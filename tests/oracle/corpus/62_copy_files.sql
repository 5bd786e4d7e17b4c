-- Files that COPY reads: the first fault is the one reported, whatever comes behind it.
create table f (id int, name text, price numeric(6,2) check (price >= 0), day date);
\copy f (id, name) from program 'printf "x,wrong number\n2,fine\nshort\n"' csv
\copy f (id, name) from program 'printf "1;Ann\n"' csv
\copy f (id, name) from program 'printf "1,Ann\nshort\nx,late\n"' csv
\copy f (id, name) from program 'printf "1,Ann,extra\nx,late\n"' csv
\copy f (id, name) from program 'printf "x,Ann,extra\n"' csv
\copy f (id, name, price) from program 'printf "1,Ann,-1\nx,late,1\n"' csv
\copy f (id, name, price) from program 'printf "1,Ann,1\n2,Bob,-1\nshort\n"' csv
\copy f (id, name, price) from program 'printf "1,Ann,99999\n2,Bob,-1\n"' csv
\copy f (id, name, price) from program 'printf "1\tAnn\t1\n2\tBob\t-1\n3\n"'
\copy f (id, name, price) from program 'printf "1\tAnn\t1\n2\tB\\\\tob\t-1\n3\n"'
\copy f (id, name) from program 'printf "1,\"two\nlines\"\nx,late\n"' csv
\copy f (id, name) from program 'printf "1,\"two\nlines\"\n2,\"two\nlines\"\nx,late\n"' csv
\copy f (id, name) from program 'printf "1,Ann\r\nx,Bob\r\n3,Cy\n"' csv
\copy f (id, name) from program 'printf "1,Ann\n2,Bob\r\nx,Cy\n"' csv
\copy f (id, name) from program 'printf "1,Ann\nx,\"open\n"' csv
\copy f (id, name) from program 'printf "1,Ann\n2,\"open\n"' csv
\copy f (id, name) from program 'printf "1\tAnn\nx\t\\\\.\n"'
\copy f (id, name) from program 'printf "1\tAnn\n\\\\.\nx\n"'
\copy f (id, name) from program 'printf "1\t%0101d\n" 7 | sed s/^1/x/'
\copy f (id, name) from program 'printf "%0101d\t1\n" 7 | sed s/^0/x/'
\copy f (id, name) from program 'printf "1\n%0101d\n" 7'
\copy f (id, day) from program 'printf "1,2024-02-30\nx,y\n"' csv
\copy f (id, day) from program 'printf "1,31/12/2024\n"' csv
select count(*) from f;
truncate f;

-- What a later stage finds gives way to an earlier row, and a taken key to what is in its batch.
create table k (id int primary key, name text not null, kind text default 'plain', n serial);
\copy k (id, name) from program 'printf "1,Ann\n1,Bob\nx,Cy\n"' csv
\copy k (id, name) from program 'printf "1,Ann\n1,Bob\n3,Cy\n"' csv
\copy k (id, name) from program 'printf "1,Ann\n1,Bob\n3,\n"' csv
\copy k (id, name) from program 'printf "1,Ann\n1,Bob\n3\n"' csv
\copy k (id, name) from program 'printf "1,\n1,Bob\nx\n"' csv
\copy k (id, name) from program 'seq 1 2000 | sed "s/$/,x/;5s/.*/1,twice/;1500s/.*/x,late/"' csv
\copy k (id, name) from program 'seq 1 2000 | sed "s/$/,x/;1005s/.*/1001,twice/;1500s/.*/x,late/"' csv
\copy k (id, name) from program 'seq 1 2000 | sed "s/$/,x/;5s/.*/1,twice/;1000s/.*/x,late/"' csv
\copy k (id, name) from program 'seq 1 2000 | sed "s/$/,x/;5s/.*/1,twice/;1001s/.*/x,late/"' csv
\copy k (id, name) from program 'seq 1 900 | sed "s/$/,0123456789012345678901234567890123456789012345678901234567890123456789012345678901234567890123456789/;5s/.*/1,twice/;700s/.*/x,late/"' csv
\copy k (id, name) from program 'seq 1 900 | sed "s/$/,0123456789012345678901234567890123456789012345678901234567890123456789012345678901234567890123456789/;5s/.*/1,twice/;600s/.*/x,late/"' csv
\copy k (id, name) from program 'printf "1,Ann\n1,Bob\nx,Cy\n"' csv where id > 0
\copy k (id, name) from program 'printf "1,Ann\n1,Bob\nx,Cy\n"' csv where random() >= 0
\copy k (id, name) from program 'printf "1,Ann\n2,Bob\nx,Cy\n"' csv where 1 / (id - 2) < 5
select count(*) from k;
create table kv (id int primary key, r float default random());
\copy kv (id) from program 'printf "1\n1\nx\n"' csv
\copy kv from program 'printf "1,1\n1,1\nx,1\n"' csv
create table kd (id int, half int default 1 / 0);
\copy kd (id) from program 'printf "1\nx\n"' csv
\copy kd (id) from program 'printf "x\n1\n"' csv
\copy kd from program 'printf "1,1\nx\n"' csv
drop table kv, kd;

-- Generated columns and identity
create table g (id int generated always as identity, a int, double int generated always as (a * 2) stored check (double < 100));
copy g from stdin;
0	1
\.
copy g (a) from stdin;
1
2
\.
copy g (a, double) from stdin;
1	2
\.
copy g (double) to stdout;
copy g to stdout;
copy (select * from g order by id) to stdout;
copy g (a) from stdin where double > 2;
1
\.
copy g (a) from stdin where a > 1;
1
2
3
\.
copy g (a) from stdin where nosuch > 1;
1
\.
copy g (a) from stdin where a;
1
\.
copy g (a) from stdin where count(*) > 1;
1
\.
copy g (a) from stdin where a in (select 1);
1
\.
copy g (a) from stdin where row_number() over () > 1;
1
\.
copy g (a) from stdin where generate_series(1, a) > 1;
1
\.
copy g to stdout where a > 1;
select a, double from g order by a;
\copy g (a) from program 'printf "1\n50\nx\n"'

-- HEADER
copy f (id, name) from stdin (format csv, header match);
id,name
1,Ann
\.
copy f (id, name) from stdin (format csv, header match);
id,Name
1,Ann
\.
copy f (id, name) from stdin (format csv, header match);
id;name
1;Ann
\.
copy f (id, name) from stdin (format csv, header match);
id,
1,Ann
\.
copy f (id, name) from stdin (format text, header match);
id	name
1	Ann
\.
copy f (id, name) from stdin (header match);
id	\N
\.
copy f (id, name) from stdin (format csv, header match);
\.
copy f (id, name) from stdin (format csv, header);
anything at all
1,Ann
\.
copy f to stdout (header match);
copy f to stdout (header maybe);
copy f (id, name) to stdout (header);
copy f (id, name) to stdout (format csv, header on, force_quote *);
copy f (id, name) to stdout (format binary, header);
copy f (id, name) to stdout (format binary, header off);
truncate f;

-- The options, each with what it refuses
copy f to stdout (format);
copy f to stdout (format 'CSV');
copy f to stdout (format csv, format csv);
copy f to stdout (delimiter);
copy f to stdout (delimiter '');
copy f to stdout (delimiter 'é');
copy f to stdout (delimiter E'\n');
copy f to stdout (delimiter '\');
copy f to stdout (delimiter '.');
copy f to stdout (delimiter '0');
copy f to stdout (format csv, delimiter 'a');
copy f to stdout (format csv, delimiter '"');
copy f to stdout (delimiter 'A', null 'NULA');
copy f to stdout (null E'a\nb');
copy f to stdout (null);
copy f to stdout (format csv, null '"');
copy f to stdout (format csv, quote 'ab');
copy f to stdout (format csv, quote '');
copy f to stdout (format csv, escape 'ab');
copy f to stdout (escape '"');
copy f to stdout (quote '"');
copy f to stdout (format binary, delimiter ',');
copy f to stdout (format binary, null '');
copy f to stdout (format binary, quote '"');
copy f to stdout (freeze);
copy f to stdout (freeze maybe);
copy f to stdout (force_quote (id));
copy f to stdout (format csv, force_quote);
copy f to stdout (format csv, force_quote (nosuch));
copy f to stdout (format csv, force_quote (id, id));
copy f (id) to stdout (format csv, force_quote (name));
copy f to stdout (format csv, force_not_null (id));
copy f to stdout (format csv, force_null (id));
copy f from stdin (format csv, force_quote (id));
\.
copy f from stdin (force_null (id));
\.
-- @as18
copy f from stdin (format csv, force_null *);
\.
-- @as18
copy f from stdin (format csv, force_not_null *);
\.
copy f from stdin (format csv, force_null (id), force_null (name));
\.
copy f from stdin (format csv, force_null (nosuch));
\.
copy f (id) from stdin (format csv, force_not_null (name));
\.
copy f to stdout (encoding);
copy f to stdout (encoding 'nosuch');
copy f to stdout (encoding 5);
copy f to stdout (nosuch);
copy f to stdout (nosuch 5, format 'x');
copy f to stdout (header 2);
copy f to stdout (header 1, format csv);
copy f to stdout (format csv, header "off");
copy f to stdout csv header csv;
copy f to stdout csv quote 'ab';
copy f to stdout delimiters ',';
copy f to stdout using delimiters ',';
copy f to stdout with binary csv;
copy binary f to stdout csv;

-- FORCE_NULL and FORCE_NOT_NULL, quotes and escapes
copy f (id, name) from stdin (format csv, force_null (name));
1,""
2,
3,"x"
\.
copy f (id, name) from stdin (format csv, force_not_null (name));
4,""
5,
\.
copy f (id, name) from stdin (format csv, null 'n/a', force_not_null (name), force_null (id));
6,n/a
"n/a",7
\.
copy f (id, name) from stdin (format csv, force_not_null (id));
,x
\.
copy f (id, name) from stdin (format csv, quote '''', escape '\');
8,'it\'s \\ here'
9,'a ''b'' c'
\.
copy f (id, name) from stdin (format csv, delimiter ';', quote '|');
10;|a;b|
11;"c"
\.
select id, name from f order by id, name;
copy (select id, name from f order by id, name) to stdout (format csv, force_quote (name));
copy (select id, name from f order by id, name) to stdout (format csv, quote '''', escape '\', null 'none');
copy (select id, name from f order by id, name) to stdout (delimiter ';', null '');
copy (select 'a,b', 'c"d', E'e\nf', '', null, '\.') to stdout (format csv);
copy (select '\.') to stdout (format csv);
copy (select '\.', E'a\tb', E'\\') to stdout;
truncate f;

-- A query with RETURNING, and without
copy (insert into f (id) values (1), (2) returning id) to stdout;
copy (insert into f (id) values (3)) to stdout;
copy (update f set name = 'x' where id = 1 returning id, name) to stdout (format csv, header);
copy (delete from f returning id) to stdout (nosuch);
copy (delete from f where id = 2 returning id) to stdout (format csv, force_quote (name));
copy (with d as (delete from f returning id) select count(*) from d) to stdout;
copy (values (1), (2), (3) order by 1 desc limit 2) to stdout;
copy (create table x (id int)) to stdout;
copy (select 1; select 2) to stdout;
copy (select from f) to stdout;
copy (select $1) to stdout;

-- What is copied
create view fv as select * from f;
create sequence fs;
create materialized view fm as select 1 as one;
create index fi on f (id);
create table empty ();
copy fv to stdout;
copy fv from stdin;
\.
-- @as18
copy fm to stdout;
copy fm from stdin;
\.
copy fs to stdout;
copy fs from stdin;
\.
copy fi to stdout;
copy fi from stdin;
\.
copy empty from stdin;


\.
copy empty from stdin;
x
\.
copy empty to stdout;
copy (select count(*) from empty) to stdout;
copy f (id, id) from stdin;
\.
copy f (ctid) to stdout;
copy f () to stdout;
-- @differs: system catalogs are computed from descriptors: nobody writes them, not even a superuser
copy pg_class from stdin;
\.
copy f to '/tmp/nosuch/file' (nosuch);
copy f from stdin (format binary);
not binary
\.

-- FREEZE
copy f (id) from stdin (freeze);
1
\.
begin;
truncate f;
copy f (id) from stdin (freeze);
1
\.
savepoint s;
copy f (id) from stdin (freeze);
2
\.
rollback to s;
release s;
copy f (id) from stdin (freeze);
2
\.
commit;
begin;
create table fz (id int);
declare c cursor for select 1;
copy fz from stdin (freeze);
1
\.
rollback;
begin;
create table fz (id int);
savepoint s;
truncate fz;
copy fz from stdin (freeze);
1
\.
release s;
copy fz from stdin (freeze);
2
\.
select count(*) from fz;
rollback;
begin;
alter table f add column more int default 5;
copy f (id) from stdin (freeze);
3
\.
rollback;

-- Deferred constraints
create table p (id int primary key);
create table c (id int primary key, pid int references p deferrable initially deferred, u int unique deferrable initially deferred);
copy c from stdin;
1	1	1
\.
begin;
copy c from stdin;
1	1	1
2	2	1
\.
copy c from stdin;
3	1	3
\.
savepoint s;
copy c from stdin;
4	9	3
\.
rollback to s;
copy p from stdin;
1
2
\.
update c set u = 2 where id = 2;
commit;
select * from c order by id;
begin;
copy c from stdin;
5	7	5
\.
set constraints all immediate;
rollback;
begin;
set constraints all immediate;
copy c from stdin;
6	7	6
\.
rollback;
\copy c from program 'printf "5\t1\t1\n"'
\copy c from program 'printf "5\t9\t5\n"'
drop table c, p;

-- Encodings: LATIN1 and others, and what has no place there
copy (select 'é', '€') to stdout (encoding 'latin1');
copy (select '€') to stdout (encoding 'win1252', format csv);
copy (select 'жу') to stdout (encoding 'koi8r');
copy (select 'a' union all select 'é' union all select '日') to stdout (encoding 'latin1');
\copy f (id, name) from program 'printf "1,caf\\351\n"' (format csv, encoding 'latin1')
\copy f (id, name) from program 'printf "2,\\200\n"' (format csv, encoding 'win1252')
\copy f (id, name) from program 'printf "3,\\223\\372\\226\\173\n"' (format csv, encoding 'sjis')
\copy f (id, name) from program 'printf "4,a\n5,caf\\351\nx\n"' (format csv)
\copy f (id, name) from program 'printf "x,a\n5,caf\\351\n"' (format csv)
\copy f (id, name) from program 'printf "4,a\n5,a\\000b\n"' (format csv)
\copy f (id, name) from program 'printf "4\ta\n5\t\\\\xff\n"'
select id, name from f where id > 1 order by id;
drop table f, k, g, empty cascade;
