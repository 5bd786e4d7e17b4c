-- What PostgREST, pgAdmin and schema differs ask of the catalogs.
create domain code as varchar(7);
create domain amount as numeric(8, 2);
create table kinds (id int primary key, gone int, a varchar(20), b char(3), c text, d bit(4), e numeric(6, 2), f numeric, g float4, h date, i timetz(2), j timestamp, k interval day to second(3), l interval(1), m interval year, n code, o amount, p int[], q name, r numeric(4, -2));
alter table kinds drop gone;
with typed as (select attnum, attname, information_schema._pg_truetypid(a.*, t.*) as id, information_schema._pg_truetypmod(a, t) as modifier from pg_attribute a join pg_type t on t.oid = atttypid where attrelid = 'kinds'::regclass and attnum > 0) select attname, id, modifier, information_schema._pg_char_max_length(id, modifier), information_schema._pg_char_octet_length(id, modifier), information_schema._pg_numeric_precision(id, modifier), information_schema._pg_numeric_precision_radix(id, modifier), information_schema._pg_numeric_scale(id, modifier), information_schema._pg_datetime_precision(id, modifier), information_schema._pg_interval_type(id, modifier) from typed order by attnum;
select column_name, character_maximum_length, character_octet_length, numeric_precision, numeric_precision_radix, numeric_scale, datetime_precision, interval_type from information_schema.columns where table_name = 'kinds' order by ordinal_position;
create index wide on kinds (b, lower(a), id) include (c);
select n, information_schema._pg_index_position('wide'::regclass, n::int2) from generate_series(0, 6) n order by 1;
select information_schema._pg_index_position(1, 1::int2), information_schema._pg_char_max_length(null, 1);
-- The origins of a view's columns.
create table notes (id int primary key, kind_id int references kinds, body text);
create view renamed as select a as "odd {name}, (1)", id, id + 1 as next, id as "2" from kinds;
create view joined as select n.id as note, r.id, (select max(id) from kinds) as last from notes n join renamed r on r.id = n.kind_id;
create view nested as with named as (select * from notes) select * from (select kind_id, id from named) s;
create view counted as select kind_id, count(*) from notes group by kind_id;
create view merged as select id, a, body from kinds full join notes using (id);
create view united as select id from kinds union select id from notes;
create materialized view kept as select body, id from notes;
select ev_class::regclass::text, (regexp_match(entry, ':resno (\d+) '))[1], (regexp_match(entry, ':resname (.*?) :ressortgroupref'))[1], (regexp_match(entry, ':resorigtbl (\d+) '))[1]::oid::regclass::text, (regexp_match(entry, ':resorigcol (\d+) '))[1] from pg_rewrite, string_to_table(ev_action::text, '{TARGETENTRY ') entry where ev_class::regclass::text in ('renamed', 'counted', 'merged', 'kept') and entry ~ ':resjunk false' order by 1, 2;
select name, ev_action::text ~ (':resname ' || name || ' :ressortgroupref 0 :resorigtbl ' || coalesce(to_regclass(origin)::oid, 0) || ' :resorigcol ' || number || ' ') from pg_rewrite join (values ('joined', 'note', 'notes', 1), ('joined', 'id', 'renamed', 2), ('joined', 'last', 'none', 0), ('nested', 'kind_id', 'notes', 2), ('united', 'id', 'none', 0)) v (view, name, origin, number) on ev_class = view::regclass order by view, name;
select ev_class::regclass::text from pg_rewrite where ev_action::text like '%:relid ' || 'notes'::regclass::oid || ' %' order by 1;
create or replace view united as select id from kinds;
select ev_action::text like '%:resorigtbl ' || 'kinds'::regclass::oid || ' %' from pg_rewrite where ev_class = 'united'::regclass;
-- A catalog's row has an xmin, which changes when the row does.
create table seen as select xmin as version from pg_class where oid = 'notes'::regclass;
select pg_typeof(c.xmin), c.xmin = version, c.xmax = 0, pg_typeof(c.cmin) from pg_class c, seen where c.oid = 'notes'::regclass;
alter table notes rename to remarks;
select c.xmin = version from pg_class c, seen where c.oid = 'remarks'::regclass;
select n.xmin is null, t.xmin is null, t.xmax is null from pg_namespace n left join pg_trigger t on false where nspname = 'public';
select count(p.xmin) from pg_proc p where proname = 'lower';
select xmin from pg_class, pg_type;
select xmin from pg_tables;
-- What a statistics object and an included column depend on.
create statistics together on a, lower(c) from kinds;
select pg_describe_object(refclassid, refobjid, refobjsubid), deptype from pg_depend where classid = 'pg_statistic_ext'::regclass and objid = (select oid from pg_statistic_ext where stxname = 'together') and refobjsubid > 0 order by 1, 2;
select distinct refobjsubid from pg_depend where classid = 'pg_class'::regclass and objid = 'wide'::regclass order by 1;
create table whole (id int) partition by list (id);
select (select count(*) from pg_stat_user_tables where relname = 'whole'), (select count(*) from pg_statio_user_tables where relname = 'whole');
