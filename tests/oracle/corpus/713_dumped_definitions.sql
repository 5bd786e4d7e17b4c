-- Details of definitions that a committed dump shows.
create domain label as text;
create table t (id int primary key, v varchar(9) default null, n numeric(5, 2) default null, s text default null, i interval(1) default null, l label, at timestamp);
alter table t add c char(2) default null, add words varchar(3)[] default null, add tags varchar[] default '{}', add a varchar(9)[] default array[]::varchar[], add b varchar[] default array['x'], add d bigint[] default array[1], add e text[] default array[]::text[], add f varchar[] default (array['x'::varchar])::text[], add g smallint[] default array[1, 2]::smallint[];
select adnum, pg_get_expr(adbin, adrelid) from pg_attrdef where adrelid = 't'::regclass order by 1;
insert into t (id) values (1) returning v, n, c, words, a, b, d, f, g;
alter table t add check (length(trim(l)) > 0), add check (substring(v from '[^.]*$') <> substring(v from 2)), add check (not ((v, n) is null)) not valid, add check (concat_ws('-', v, 'a', null) <> format('%s', 'b'));
select pg_get_constraintdef(oid) from pg_constraint where conrelid = 't'::regclass and contype = 'c' order by 1;
create view built as select json_build_object('k', 1, 'l', 'text', 'm', null, 'n', 'x'::text) as o from t;
create view gathered as select max(v) as top, jsonb_object_agg('k', id) as o, count(*) filter (where v = 'a') as n from t;
create view branches as select 'a' as kind, null as n from t union all select 'b', 1;
create view starred as select 'a' as first, s.*, date_trunc('day', now()) as last from (select 1 as one) s;
create view grouped as select date_trunc('day', at) as day, case when v in ('a', 'b') then 1 end as hit, 'x' as x from t group by date_trunc('day', at), case when v in ('a', 'b') then 1 end having max(v) > 'a' order by date_trunc('day', at);
create view nested as select case when id > 0 then (select max(id) from t u where u.id < t.id) else 0 end as m from t;
select pg_get_viewdef('built');
select pg_get_viewdef('gathered');
select pg_get_viewdef('branches');
select pg_get_viewdef('starred');
select pg_get_viewdef('grouped');
select pg_get_viewdef('nested');
select * from built, branches order by kind;
-- A key that also stands where no types are written in must still match.
create view matched as select (array[case when id > 0 then 1 end])[1] as hit from t group by case when id > 0 then 1 end;
create view ordered as select distinct case when id > 0 then 1 end as hit from t order by case when id > 0 then 1 end;
select * from matched, ordered;
create table a_b (c int not null);
create table a (b_c int not null);
create table a_table_with_a_name_so_long_that_it_has_to_be_cut_in_names_1 (id int not null);
create table a_table_with_a_name_so_long_that_it_has_to_be_cut_in_names_2 (id int not null);
select conname from pg_constraint where contype = 'n' and conname like 'a\_%' order by 1;
create view constant as select -n as m from generate_series(1, 3) n group by n, 24::integer order by '1'::int, n;
select array_agg(m) from constant;
create view keyed as select count(*) as n from t group by 24::integer;
create view unpacked as select unnest(indkey) as k, count(*) as n from (select '1 2'::int2vector as indkey) i group by 1;
select pg_get_viewdef('keyed'), pg_get_viewdef('unpacked') ~ 'smallint';

-- The other special forms of calls hide implicit casts too.
create table forms (v varchar(9), d date, check (normalize(v, nfkc) <> normalize(v)), check (v is nfd normalized), check (position('a' in v) > position(v in 'b')), check (d at time zone v is not null));
select pg_get_constraintdef(oid) from pg_constraint where conrelid = 'forms'::regclass order by conname;

-- A cast of an array moves to its elements, also to those that are constants of another type.
create view recast as select array[-1.5::float8]::int[] as a, array[true]::int[] as b, array[true]::text[] as c, array[B'101']::int[] as d, array[1.5]::bigint[] as e, array[-2::int2]::bigint[] as f, array['12' collate "C"]::int[] as g, array[1 in (1)]::int[] as h, array[2.55::numeric(3,1)]::numeric[] as i, array[null]::int[] as j;
select * from recast;
select attname, format_type(atttypid, atttypmod) from pg_attribute where attrelid = 'recast'::regclass order by attnum;
create table rounded (v varchar(3), a bigint[] default array[1.5, 2]::bigint[], b text[] default array[true, 'x']::text[], c boolean[] default array[true]::boolean[], check (array[v]::varchar[] <> '{}'), check (array[1.5]::bigint[]::text = '{2}'));
insert into rounded (v) values ('a') returning *;
select pg_get_expr(adbin, adrelid) from pg_attrdef where adrelid = 'rounded'::regclass order by adnum;
select pg_get_constraintdef(oid) from pg_constraint where conname = 'rounded_v_check';

-- A constant that is written with one type and used as another keeps its text and both casts.
create table converted (f float8 default '1000000000000000'::bigint check (f <= '1000000000000000'::bigint), c char(4) check (c not in ('no  '::text, 'x')));
insert into converted (c) values ('ab') returning *;
insert into converted (c) values ('no');
select pg_get_constraintdef(oid) from pg_constraint where conrelid = 'converted'::regclass order by conname;
create view reconverted as select f * '1000000000000000'::int8 as a, coalesce('1234567'::int, 1::float4) as b, coalesce('-1'::int, 1::oid) as c, coalesce(null::macaddr8, '08:00:2b:01:02:03'::macaddr) as d, c in ('ab  '::text, 'x') as e, c in ('a' || 'b  ', 'x') as f, array[1]::int2vector as g, array[1]::oidvector as h from converted;
select * from reconverted;
create schema shadowing;
create domain shadowing.int4 as text;
create view shadowed as select array['1'::shadowing.int4]::int[] as a;
select a, pg_typeof(a) from shadowed;
create view narrowed as select r in (0.1 + 0, 0.2 + 0) as a from (values (0.1::real)) v (r);
select * from narrowed;
create view hours as select array['1', null]::interval hour[] as a, array[['2']]::interval minute[] as b, array['3']::interval[] as c, array[array['1 day'::interval], '{2 days}']::interval[] as d;
select * from hours;
create domain whole_hours as interval hour;
create view minutes as select array['1'::whole_hours]::interval minute[] as a;
select * from minutes;

-- A typed literal that depends on the session is read once, and has one cast.
set timezone = 'UTC';
create table dated (id int, s text check (concat(null::unknown, s) <> '') check (case s when 'a'::varchar then true else false end), z timestamptz check (z >= '2024-01-01'::timestamptz), t timestamp default '2024-1-1'::date, i inet default '10.1'::cidr, is_late bool generated always as (z > '2024-01-01'::timestamptz) stored);
create index dated_late on dated (id) where z > '2024-01-01'::timestamptz;
alter table dated alter id type bigint;
select pg_get_indexdef('dated_late'::regclass);
select pg_get_constraintdef(oid) from pg_constraint where conrelid = 'dated'::regclass order by conname;
select pg_get_expr(adbin, adrelid) from pg_attrdef where adrelid = 'dated'::regclass order by adnum;
set datestyle = 'SQL, DMY';
set timezone = 'Asia/Kolkata';
insert into dated (s, z) values ('a', '2024-01-01 01:00+00') returning is_late;
reset datestyle;
reset timezone;
