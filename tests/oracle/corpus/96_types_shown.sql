-- Domains, composite types, row types and ranges in the catalogs.
-- @exact
create schema aside;
create role typed_user;
create type hue as enum ('red', 'blue');
create domain zip as varchar(5) collate "C" not null default '00000' check (value ~ '^\d+$');
create domain near_zip as zip constraint near check (value between '1' and '2');
create domain rate as numeric(4,2) default 1;
alter domain rate add constraint "Small" check (value < 10 or value in (20, 30)) not valid;
create domain trio as bigint[] check (value[3] is not null);
create domain warm as hue default 'red';
create domain aside.moment as timestamptz(0) default now();
create type address as (street text collate "POSIX", gone int, zip zip, floors int2[], since timestamp);
alter type address drop attribute gone;
create domain known as address check ((value).street <> '');
create type aside.address as (home address, others address[]);
create type span as range (subtype = float8, subtype_diff = float8mi);
create type words as range (subtype = text, collation = "C", subtype_opclass = text_pattern_ops, multirange_type_name = phrases);
create table house (id int, at known, zip near_zip default '15', rate rate default 2, rates rate[] default '{1}', t trio, size span default '[1,2)', w warm check (w::hue <> 'blue'), a address default row('a', '1', null, null));
create table street (first house, rest house[]);
create table typed of address;
create table "date" (d date);
create view fronts as select (at).street, (a).floors[1], h, 1::rate as one, '2'::zip as two, null::trio as three, rate + 1 as more, row(a, null)::aside.address as made, span(1, 2) from house h;
comment on domain zip is 'postal code';
comment on constraint near on domain near_zip is 'in town';
comment on type address is 'a place';
comment on column address.floors is 'those in use';
revoke usage on type address, rate from public;
grant usage on domain rate to typed_user;
create temp view mine as select * from pg_type where typnamespace in ('public'::regnamespace, 'aside'::regnamespace);

-- pg_type and its relatives
select typname, typlen, typbyval, typtype, typcategory, typispreferred, typdelim, typalign, typstorage, typcollation from mine;
select typname, typinput, typoutput, typreceive, typsend, typmodin, typanalyze, typsubscript from mine;
select typname, typrelid::regclass::text, typelem::regtype::text, typarray::regtype::text from mine;
select typname, format_type(typbasetype, typtypmod), typnotnull, typndims, typdefault, pg_get_expr(typdefaultbin, 0), typacl::text from mine where typtype = 'd';
select typname from pg_type where oid = 'house[]'::regtype;
select typtype, typelem::regtype::text from pg_type where typname = '_address';
select typname from pg_type where typarray = 'zip[]'::regtype;
select typname from pg_type where typrelid = 'fronts'::regclass;
select typname, typtype, typrelid from pg_type where oid = 'pg_class'::regtype;
select n, typname from pg_type t, (values (1, 23::oid, '{23,25,null,25}'::oid[]), (2, null, null), (3, 16, '{{17},{0}}')) v (n, one, many) where (n < 3 and one = t.oid) or t.oid = any (many);
select whole.typname, part.typname from mine whole join pg_type part on part.oid = whole.typelem or part.oid = whole.typbasetype;
select relname, relkind, relnatts, reltype::regtype::text, reloftype::regtype::text, pg_table_is_visible(oid) from pg_class where relname in ('address', 'typed');
select attname, attnum, attisdropped, format_type(atttypid, atttypmod), attcollation, attndims from pg_attribute where attrelid = 'address'::regclass;
select attname, format_type(atttypid, atttypmod), attlen, attalign, attstorage, attnotnull, attcollation, attndims from pg_attribute where attrelid = 'house'::regclass and attnum > 0;
select rngtypid::regtype::text, rngsubtype, rngmultitypid::regtype::text, rngcollation, opcname, rngcanonical, rngsubdiff from pg_range join pg_opclass c on c.oid = rngsubopc where rngtypid > 16383;
select oid::regprocedure::text, prosrc, proisstrict, provariadic::regtype::text from pg_proc where proname in ('span', 'span_multirange');
select conname, contype, contypid::regtype::text, convalidated, conkey, pg_get_constraintdef(oid), pg_get_constraintdef(oid, true), pg_get_expr(conbin, 0) from pg_constraint where conrelid = 0 and oid > 16383;
select conname, obj_description(oid, 'pg_constraint') from pg_constraint where contypid = 'near_zip'::regtype;
select obj_description('address'::regtype, 'pg_type'), obj_description('address'::regclass, 'pg_class'), col_description('address'::regclass, 4);
select distinct pg_describe_object(classid, objid, objsubid), pg_describe_object(refclassid, refobjid, refobjsubid), deptype from pg_depend where refclassid = 1247 and refobjid in (select oid from mine) and classid in (1247, 1255, 1259, 2605);
select i.* from mine, pg_identify_object(1247, oid, 0) i;
select i.* from pg_constraint, pg_identify_object(2606, oid, 0) i where oid > 16383;
select i.* from pg_attrdef, pg_identify_object(2604, oid, 0) i;
select * from pg_identify_object(1259, 'address'::regclass, 3);
select pg_get_viewdef('fronts');
\dD
\dD+ *zip
\dD aside.*
\dT
\dT+ add*
\dT aside.*
\d address
\d+ address
\d aside.address
\d house
\d street
\d typed
\sv fronts
\dd
\df span*
\dC span

-- An implicit cast that is stored still refuses what is too long.
create function region(zip) returns text language sql as 'select left($1, 1)';
create function road(address) returns text language sql as 'select $1.street';
create table mailed (code text check (region(code) <> ''), other text check (road(row('a', other, null, null)) <> ''));
insert into mailed values ('123456', '1');
insert into mailed values ('1', '123456');
drop table mailed;

-- information_schema
select to_jsonb(d) from information_schema.domains d where domain_schema <> 'information_schema';
select to_jsonb(d) from information_schema.domain_constraints d where domain_schema = 'public';
select to_jsonb(d) from information_schema.domain_udt_usage d where domain_schema = 'public';
select to_jsonb(c) from information_schema.check_constraints c where constraint_schema = 'public';
select to_jsonb(c) from information_schema.column_domain_usage c where domain_schema = 'public';
select to_jsonb(c) from information_schema.column_udt_usage c where table_name = 'house';
select to_jsonb(c) from information_schema.columns c where table_name in ('house', 'street', 'typed');
select to_jsonb(t) from information_schema.tables t where table_name in ('typed', 'address');
select to_jsonb(a) from information_schema.attributes a;
select to_jsonb(t) from information_schema.user_defined_types t;
select to_jsonb(e) from information_schema.element_types e where object_schema = 'public' and object_type <> 'ROUTINE';
select to_jsonb(p) from information_schema.data_type_privileges p where object_name in ('address', 'zip');
select to_jsonb(p) from information_schema.udt_privileges p where udt_schema = 'public';
select to_jsonb(p) from information_schema.usage_privileges p where object_schema = 'public';
set role typed_user;
select user_defined_type_schema::text from information_schema.user_defined_types;
select has_type_privilege('address', 'usage'), has_type_privilege('address[]', 'usage'), has_type_privilege('rate', 'usage'), has_type_privilege('house', 'usage');
select 'aside.moment'::regtype;
reset role;
select has_type_privilege('zip', 'select');
select has_type_privilege('moment', 'usage');
select has_type_privilege('nobody_known', 'zip', 'usage');

-- Names
select format_type(oid, null), pg_type_is_visible(oid) from mine;
set search_path = aside, public;
select format_type(oid, -1), pg_type_is_visible(oid) from mine where typname ~ 'address|moment';
reset search_path;
select '_house'::regtype::text, 'public.date'::regtype::text, 'span(float8,float8)'::regprocedure::text, to_regtype('moment'), to_regclass('zip');
select 'moment'::regtype;
select 'aside.phrases'::regtype;
select 'words_multirange'::regtype;
select 'aside.zip[]'::regtype;
select 'nowhere.zip'::regtype;
select 'zip(3)'::regtype;
select 'house(3)'::regtype;
select 'zip'::regclass;
select 'span'::regclass;
select '_address'::regclass;
select 'span'::regproc;
select 'span(int,int)'::regprocedure;
create sequence no_row;
select 'no_row'::regtype;
begin;
alter table house rename to home;
alter type address rename attribute street to road cascade;
select typname from pg_type where typname in ('house', '_house', 'home', '_home');
select pg_get_constraintdef(oid) from pg_constraint where contypid = 'known'::regtype;
select 'house[]'::regtype;
rollback;
select 'home'::regtype;
drop table street;
select 'street[]'::regtype;
drop owned by typed_user;
drop role typed_user;
