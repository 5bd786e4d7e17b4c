-- tsvector and tsquery: forms, order, operators, matching and ranks.
select ts_rewrite('tea', 'select 1');
create table untouched (id int, v tsvector);
select * from ts_stat('select id from untouched');
-- @simple
select * from ts_stat('delete from untouched returning v');
-- @exact
select 'pear:3 apple:2b,1,2A plum ''two words'':7c it\''s back\\slash far:99999'::tsvector, ''::tsvector;
select 'pear:0'::tsvector;
select 'pear:1,'::tsvector;
select 'pear:1ab'::tsvector;
select '''open'::tsvector;
select 'pear\'::tsvector;
select repeat('x', 2047)::tsvector;
select length(to_tsvector('simple', string_agg(repeat('x', 2000) || n, ' '))) from generate_series(1, 600) n;
select cardinality(positions) from unnest((select 'a:' || string_agg(n::text, ',') from generate_series(1, 300) n)::tsvector);
select 'pear & !(plum | fig:*ba) <2> (a <-> b) | !!c'::tsquery, '(a <-> b) <-> c'::tsquery, '''it''''s'':d'::tsquery;
select 'pear plum'::tsquery;
select 'pear &'::tsquery;
select '(pear'::tsquery;
select 'pear)'::tsquery;
select 'a <16385> b'::tsquery;
select numnode(string_agg('w' || n, ' | ')::tsquery), 'w2999'::tsvector @@ string_agg('w' || n, ' | ')::tsquery from generate_series(1, 3000) n;
select tsvectorsend('é:1A,600 b'), tsquerysend('a:*B <3> !b & c');
select array['a:1', 'b c']::tsvector[], array['a & b']::tsquery[], row('a:2B'::tsvector, 'a|b'::tsquery), to_jsonb('a:1'::tsvector);
select tsvectorsend(''), tsvectorsend('a:16383A'), tsquerysend('a | b'), tsquerysend('a <-> b');
select numnode('!a'), numnode('a <-> b & c'), querytree('!a <-> b'), strip('b:1 a'), strip('');
select tsvector_to_array(''), tsvector_to_array('é e'), array_to_tsvector('{}'), ts_delete('', 'a'), ts_filter('a:1', '{}');
select tsvector_cmp('a', 'b'), tsvector_cmp('a:1', 'a:1'), tsvector_cmp('ab', 'b'), tsquery_cmp('a', 'b'), tsquery_cmp('a:A', 'a'), tsquery_cmp('a & b', 'a');
select ts_rank_cd('a b', 'a'), ts_rank('a b', 'a & b'), tsquery_phrase('a | b', 'c');

-- Order and keys
create table kept (v tsvector primary key, q tsquery unique);
insert into kept values ('b', 'b'), ('a', 'a'), ('a:1', 'a & b'), ('a:2', 'a | b'), ('a:1A', 'a <-> b'), ('a:1,2', 'a <2> b'), ('a b', '!a'), ('', 'pear'), ('abcde', 'plum');
insert into kept values ('a a', 'fig');
insert into kept values ('fig', 'a:*');
select v from kept order by v;
select q from kept order by q desc;
select v from kept where v > 'a b' order by v;
select v from kept where q = 'a|b';
select count(distinct strip(v)) from kept;

-- Operators and functions
select 'a:1 b:2B'::tsvector || 'b:1A c d:600'::tsvector, 'a:16382'::tsvector || 'a:1,2,3'::tsvector, ''::tsvector || 'a:1';
select setweight('a:1,40,600 b c:2A', 'b'), setweight('a:1 b:2', 'A', '{b,z,NULL}'), setweight('', 'a');
select setweight('a:1', 'x');
select ts_delete('a:1 b:2 c', 'b'), ts_delete('a:1 b:2 c', '{a,c}'::text[]), ts_filter('a:1A,2B b:3 c', '{a,d}');
select ts_filter('a:1', '{x}');
select tsvector_to_array('b a:1'), array_to_tsvector('{b,a,b}'), length('a b'::tsvector);
select array_to_tsvector('{a,""}');
select unnest('a:1A,5 b'::tsvector);
select 'a'::tsquery && 'b|c', 'a'::tsquery || 'b', !! 'a&b'::tsquery, 'a'::tsquery <-> 'b', tsquery_phrase('a', 'b', 0);
select tsquery_phrase('a', 'b', -1);
select 'a & b'::tsquery @> 'b', 'a & b'::tsquery <@ 'b', querytree('a & !b'), querytree('a | !b');
select ts_rewrite('a & b & c', 'c & a', 'x | y & z'), ts_rewrite('a <-> !b', 'b', 'c'), ts_rewrite('a', 'b', 'c');
select ts_rewrite('tea & cake', $$values ('tea'::tsquery, 'chai | tea'::tsquery), ('chai', 'masala <-> chai'), (null, 'x')$$);

-- Matching and ranks
create table vectors (id int primary key, v tsvector);
insert into vectors values (1, 'red:1A fox:2 runs:3 far:4B'), (2, 'fox:1,7 red:5 redder:6C'), (3, 'red fox'), (4, ''), (5, null), (6, 'far:1 fox:300 red:2,3,301');
create table queries (q tsquery);
insert into queries values ('red'), ('red & fox'), ('red | far'), ('!red'), ('red <-> fox'), ('red:* <-> fox'), ('red <2> runs'), ('fox & !far'), ('red:A'), ('!red:A & fox'), ('!red <-> fox'), ('(red | far) <-> (fox | red)'), ('!(red <-> fox)'), ('red & fox & far'), ('red <-> (fox <-> runs)'), ('re:*C');
select q, array_agg(id order by id) from queries, vectors where v @@ q group by q::text, q order by q::text;
select q::text, id, q @@@ v, ts_rank(v, q), ts_rank_cd(v, q) from queries, vectors order by 1, 2;
select m, ts_rank(v, 'red | fox', m), ts_rank_cd(v, 'red | fox', m), ts_rank('{0.3,-1,0.5,0.9}', v, 'red & fox', m) from vectors, unnest('{1,2,4,8,16,32,63}'::int[]) m where id = 2 order by m;
select ts_rank('{1,1,1}', 'a', 'a');
select ts_rank('{1,1,1,2}', 'a', 'a');
select ts_rank_cd('{1,1,1,NULL}', 'a', 'a');
select * from ts_stat('select v from vectors') order by word;
select * from ts_stat('select v from vectors', 'ab') order by word;

-- Indexes find what a scan finds
insert into vectors select n, to_tsvector('simple', 'filler ' || n) from generate_series(10, 400) n;
create index by_gin on vectors using gin (v);
set enable_seqscan = off;
select q::text, (select array_agg(id order by id) from vectors where v @@ q and id < 10) from queries order by 1;
select id from vectors where v @@ 'fox & !far & !redder' order by id;
select id from vectors where v @@ '(red & !far) <-> fox' order by id;
select count(*) from vectors where v @@ '1:* & !10';
drop index by_gin;
create index by_gist on vectors using gist (v tsvector_ops (siglen = 8));
select id from vectors where 'red:* & fox' @@ v order by id;
create index on queries using gist (q);
select q::text from queries where q @> 'far' order by 1;
select q::text from queries where q <@ 'red | far' order by 1;
reset enable_seqscan;
