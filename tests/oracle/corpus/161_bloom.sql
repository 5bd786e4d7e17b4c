-- The extension bloom.
create extension bloom;
create table wide (a int, b int, c text, d numeric);
insert into wide select n % 7, n % 11, 'c' || n % 13, n from generate_series(1, 2000) n;
create index wide_any on wide using bloom (a, b, c) with (length = 100, col1 = 3);
set enable_seqscan = off;
select count(*) from wide where b = 3 and c = 'c4';
update wide set c = null where a = 2;
select count(*) from wide where c = 'c4';
reset enable_seqscan;
select pg_get_indexdef('wide_any'::regclass);
select amname from pg_am join pg_class on relam = pg_am.oid where relname = 'wide_any';
create index on wide using bloom (d);
create index on wide using bloom (a) with (length = 0);
create unique index on wide using bloom (a);
drop extension bloom;
drop extension bloom cascade;
select count(*) from pg_indexes where tablename = 'wide';
