-- Configurations, dictionaries, templates and parsers as objects; unaccent.
create text search configuration twice (copy = simple);
alter text search configuration twice add mapping for word with simple;
create text search configuration twice (copy = english);
drop text search configuration twice;
-- @exact
\dF
\dFd
\dFp
\dFt
create schema library;
create text search dictionary library.plain (template = simple, stopwords = english, accept = false);
create text search dictionary stems (template = pg_catalog.snowball, language = 'french');
create text search dictionary faulty (stopwords = english);
create text search dictionary faulty (template = nothing);
create text search dictionary faulty (template = simple, colour = red);
create text search dictionary faulty (template = simple, accept = perhaps);
create text search dictionary faulty (template = simple, stopwords = english, stopwords = french);
create text search dictionary faulty (template = simple, stopwords = 'No.Name');
create text search dictionary faulty (template = snowball);
create text search dictionary faulty (template = snowball, language = klingon);
select ts_lexize('library.plain', 'The'), ts_lexize('library.plain', 'fox'), ts_lexize('stems', 'les');
alter text search dictionary stems (stopwords = french);
alter text search dictionary library.plain (stopwords, accept = 1);
select ts_lexize('library.plain', 'The'), ts_lexize('stems', 'les');
select dictname, dictinitoption from pg_ts_dict where dictname in ('plain', 'stems') order by 1;

-- Configurations
create text search configuration own (parser = default);
create text search configuration library.copied (copy = english);
create text search configuration faulty (parser = default, copy = english);
create text search configuration faulty (colour = red);
select to_tsvector('own', 'nothing is mapped');
alter text search configuration own add mapping for asciiword, word with stems;
alter text search configuration own add mapping for sentence with simple;
alter text search configuration own add mapping for uint with nothing;
alter text search configuration own drop mapping for uint;
alter text search configuration own drop mapping if exists for uint;
alter text search configuration library.copied alter mapping replace english_stem with library.plain;
alter text search configuration library.copied alter mapping for word replace library.plain with stems;
select to_tsvector('own', 'les chevaux 12'), to_tsvector('library.copied', 'foxes éléphants');
begin;
alter text search configuration own alter mapping for asciiword with simple;
select to_tsvector('own', 'les chevaux');
rollback;
select to_tsvector('own', 'les chevaux');
set default_text_search_config = 'own';
select current_setting('default_text_search_config'), to_tsvector('chevaux');
reset default_text_search_config;
comment on text search configuration own is 'for tales';
comment on text search dictionary stems is 'of French';
\dF own
\dF+ own
\dFd+ stems

-- What depends on them follows their names
create table tale (body text, v tsvector generated always as (to_tsvector('own', body)) stored);
create index tale_words on tale using gin (to_tsvector('own', body));
create view stemmed as select ts_lexize('stems', body) from tale;
insert into tale values ('les chevaux');
alter text search configuration own rename to tales;
alter text search configuration tales set schema library;
alter text search configuration library.tales rename to copied;
alter text search dictionary stems rename to french_stems;
insert into tale values ('des journaux');
select * from tale where to_tsvector('library.tales', body) @@ 'journal';
select pg_get_indexdef('tale_words'::regclass), pg_get_viewdef('stemmed');
select pg_describe_object(classid, objid, objsubid), pg_describe_object(refclassid, refobjid, 0), deptype from pg_depend where refobjid = 'french_stems'::regdictionary order by 1;
select pg_ts_config_is_visible('library.tales'::regconfig), pg_ts_dict_is_visible('french_stems'::regdictionary), pg_ts_dict_is_visible(1);
select * from pg_identify_object('pg_ts_config'::regclass, 'library.tales'::regconfig, 0);
drop text search dictionary library.plain;
drop text search configuration library.tales;
drop text search configuration library.tales cascade;
drop text search configuration nothing;
drop text search configuration if exists nothing, nowhere.nothing;
drop text search dictionary simple;

-- Owners
create role text_search_reader;
alter text search dictionary french_stems owner to text_search_reader;
drop role text_search_reader;
set role text_search_reader;
alter text search dictionary french_stems (stopwords);
alter text search configuration english drop mapping for word;
select 'library.copied'::regconfig;
create text search template mine (lexize = dsimple_lexize);
reset role;
drop owned by text_search_reader cascade;
drop role text_search_reader;

-- Templates and parsers
create text search template lowering (init = dsimple_init, lexize = dsimple_lexize);
create text search template faulty (init = dsimple_init);
create text search parser same (start = prsd_start, gettoken = prsd_nexttoken, end = prsd_end, lextypes = prsd_lextype);
create text search dictionary lowered (template = lowering);
create text search configuration lowered (parser = same);
alter text search configuration lowered add mapping for asciiword with lowered;
select to_tsvector('lowered', 'The Foxes');
drop text search template lowering;
drop text search parser same cascade;

-- unaccent
create extension unaccent schema library;
select library.unaccent('Crème brûlée, Straße, Łódź, Æsir, ёж, ά, ½ “x”'), library.unaccent('library.unaccent', 'plain'), ts_lexize('library.unaccent', 'plain'), ts_lexize('library.unaccent', 'Hôtel');
select md5(library.unaccent(string_agg(chr(n), '' order by n))) from generate_series(1, 127500) n where n not between 55296 and 57343;
create text search configuration bare (copy = french);
alter text search configuration bare alter mapping for word, hword, hword_part with library.unaccent, french_stem;
select to_tsvector('bare', 'Hôtels de la forêt'), ts_headline('bare', 'Hôtel de la Mer', to_tsquery('bare', 'Hotels'));
create function bare(text) returns text language sql immutable return library.unaccent('library.unaccent', $1);
create table place (name text);
create unique index on place (bare(name));
insert into place values ('Zürich'), ('Zurich');
drop text search dictionary library.unaccent;
drop extension unaccent;
drop extension unaccent cascade;
