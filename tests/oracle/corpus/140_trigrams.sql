-- pg_trgm: functions, operators, thresholds and indexes.
-- @exact
create extension pg_trgm;
select show_trgm('Cat, cats & 9 lives'), show_trgm('snake_case'), show_trgm(' -- '), show_trgm(null);
select show_trgm('Größe'), show_trgm('İz'), show_trgm('ΟΔΟΣ'), show_trgm('東京'), show_trgm('किताब'), show_trgm('x²');
select a, b, similarity(a, b), word_similarity(a, b), strict_word_similarity(a, b) from (values ('harbour', 'the harbor master'), ('ab ba', 'abba ab x ba baab'), ('', 'a'), ('a', ''), ('Köln', 'KÖLNER Dom'), ('one two', 'two and one, twone')) v(a, b);
select a <-> b, a <<-> b, a <->> b, a <<<-> b, a <->>> b, a % b, a <% b, a %> b, a <<% b, a %>> b from (values ('lantern', 'green lanterns'), ('green lanterns', 'lantern'), ('x', null)) v(a, b);
select pg_typeof('a' <-> 'b'::text), 'harbour'::varchar % 'harbor'::name;

-- Thresholds
select show_limit(), current_setting('pg_trgm.word_similarity_threshold'), current_setting('pg_trgm.strict_word_similarity_threshold');
select set_limit(0.7);
select similarity('abcdefgh', 'abcdefg'), 'abcdefgh' % 'abcdefg';
show pg_trgm.similarity_threshold;
select set_limit(1.5);
set pg_trgm.word_similarity_threshold = -1;
set pg_trgm.strict_word_similarity_threshold = 'high';
reset pg_trgm.similarity_threshold;

-- Indexes
create table town (id int primary key, name text, alias varchar(60));
insert into town select row_number() over (order by a, b, c), a || b || c, a || b || c from unnest(array['New ', 'Old-', '', 'Öster']) a, unnest(array['Haven', 'haver', 'Bridge', 'brook', 'Ash', '50%_']) b, unnest(array['', 'ton', ' upon Sea', 'ford']) c;
insert into town values (101, '', ''), (102, null, null), (103, '?!', '?!');
create index town_name on town using gin (name gin_trgm_ops);
create index town_alias on town using gist (alias gist_trgm_ops (siglen = 32));
create index town_upper on town using gin (upper(name) gin_trgm_ops);
create index on town using gist (name gist_trgm_ops (siglen = 0));
create index on town using gin (id gin_trgm_ops);
create index on town using gin (name);
select indexdef from pg_indexes where tablename = 'town';
set enable_seqscan = off;
select id from town where name % 'Havenford';
select id from town where 'bridgton' <% name;
select id from town where alias %>> 'brooks';
select id from town where name = 'Ashton' or name = '' or name = '?!';
select id from town where name like '%ver_o%';
select id from town where name like '%0\%\_t%';
select id from town where alias ilike 'öSTERb%';
select id from town where upper(name) like '%N UPON%';
select id from town where name like any (array['Ash%', '%kford']);
select id from town where name ~ '^(New|Old).Have[nr](ton)?$';
select id from town where name ~* 'bro+k(ford|\s+upon)';
select count(*) from town where name ~ '' and alias like '%';
select id from town where name ~ '(';
select alias <-> 'Old Ashford' from town order by 1 limit 6;
select alias <->> 'bridges' from town order by 1 limit 6;
select count(*), count(d) from (select 'sea' <<<-> alias as d from town order by 1 limit 200) s;
select w, count(id) from unnest(array['Ashfort', 'haven', 'zzz']) w left join town on name % w group by w;
set pg_trgm.similarity_threshold = 0;
select count(*) from town where alias % 'zzz';
set pg_trgm.similarity_threshold = 1;
select id from town where name % 'haven new';
update town set name = 'Haven, New' where id = 101;
delete from town where name = 'New Haven';
select id from town where name % 'haven new';
reset pg_trgm.similarity_threshold;
reset enable_seqscan;
drop index town_alias;
drop extension pg_trgm cascade;
select indexname from pg_indexes where tablename = 'town';
