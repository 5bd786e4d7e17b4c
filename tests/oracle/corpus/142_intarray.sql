-- intarray: lists and sets of integers, query_int, and indexes.
-- @exact
create extension intarray;
select a, icount(a), #a, sort(a), sort(a, 'DESC'), uniq(a), a # 2, a - 2, a + 2, a | 2, subarray(a, 2), subarray(a, -2, 1), subarray(a, 1, -1) from (values ('{5,2,2,-1,2}'::int[]), ('{}'), ('[0:2]={2,2,1}'), ('{{4,2},{2,1}}')) v(a);
select a + b, a - b, a | b, a & b, a && b, a @> b, a <@ b from (values ('{3,1,3}'::int[], '{1}'::int[]), ('{}', '{2,1}'), ('{}', '{}')) v(a, b);
select intset(7), icount('{1,NULL}');
select sort('{1,NULL}');
select '{1,NULL}'::int[] @> '{1}';
select sort('{2,1}', 'up');
select '{a}'::text[] @> '{a}', '{1,NULL}'::int8[] && '{1}';

-- query_int
select '1|-2&!(3|4)|!!5'::query_int, '(((7)))&(8&9)'::query_int, '010'::query_int;
select '1 2'::query_int;
select ''::query_int;
select '(1'::query_int;
select '2147483648'::query_int;
select '{1,4}'::int[] @@ '1&!(2|3)', '!1'::query_int ~~ '{}'::int[];

-- Indexes
create table post (id int primary key, a int[], b int[], c int[]);
insert into post select g, t, t, t from generate_series(1, 200) g, lateral (select array[g % 5, 10 + g % 7, -(g % 3)] t) s;
insert into post values (201, '{}', '{}', '{}'), (202, null, null, null);
create index on post using gin (a gin__int_ops);
create index on post using gist (b);
create index on post using gist (c gist__intbig_ops (siglen = 64));
create index on post using gist (b gist__int_ops (numranges = 300));
insert into post (id, b) values (203, '{1,NULL}');
insert into post (id, b) select 204, array(select generate_series(1, 200));
select indexdef from pg_indexes where tablename = 'post';
set enable_seqscan = off;
select count(*) from post where a @> '{1,12}';
select count(*) from post where b && '{4,-2}';
select count(*) from post where c @> '{}';
select count(*) from post where c && '{}';
select id from post where a <@ '{0,10,1}';
select id from post where b = '{1,11,-1}';
select id from post where a = '{}';
select q, (select count(*) from post where a @@ q::query_int), (select count(*) from post where c @@ q::query_int) from unnest('{1&!11,!1,!1|12,!(!1|12),2&(!10|!-1),!(!3&!4)}'::text[]) q;
reset enable_seqscan;
