-- Definitions that few applications use.
-- @exact

-- Statistics objects

create table t (a int, b int);
create statistics ab on a, b from t;
comment on statistics ab is 'They go together.';
select obj_description(oid, 'pg_statistic_ext') from pg_statistic_ext;
comment on statistics ab is null;
select obj_description(oid, 'pg_statistic_ext') from pg_statistic_ext;
comment on statistics absent is 'x';
comment on statistics public.absent is 'x';
alter statistics absent rename to other;
alter statistics absent set statistics 5;
alter statistics public.absent rename to other;
alter statistics public.absent owner to current_user;
alter statistics if exists public.absent set statistics 5;
alter statistics if exists absent set statistics 5;
drop statistics absent;
drop statistics public.absent;
drop statistics if exists absent;
drop statistics if exists public.absent;
create role rare_owner;
set role rare_owner;
comment on statistics ab is 'Not mine.';
reset role;

-- A missing object is named as it was written

drop conversion public.absent;
drop conversion if exists public.absent;
drop collation public.absent;
drop operator family public.absent using btree;
drop operator family if exists public.absent using btree;
drop operator class public.absent using hash;
drop operator class if exists public.absent using btree;
drop text search dictionary public.absent;
drop text search parser if exists public.absent;

-- Languages and transforms

create language plpgsql;
create or replace language plpgsql;
create trusted procedural language plpgsql;
alter language plpgsql owner to current_user;
alter procedural language absent owner to current_user;
alter language plpgsql set schema public;
drop transform for int language sql;
drop transform if exists for int language sql;
drop transform for int language absent;
drop transform if exists for int language absent;
drop transform for absent language sql;
drop transform if exists for absent language sql;
create operator family;
-- @differs: there are no operator families
create operator family tens using hash;
-- @differs: TREAT is not supported
select treat(1 as int);

-- Publications

create schema one;
create schema two;
set client_min_messages = error;
create publication of_schemas for tables in schema one, two;
select nspname from pg_publication_namespace p join pg_namespace n on n.oid = pnnspid order by 1;
create publication wrong for tables in schema one, two where (a > 0);
create publication wrong for tables in schema one, two (a);
create publication wrong for tables in schema one, public.t;
create publication of_all for all tables;
create publication of_one for table t;
reset client_min_messages;
create role rare_heir;
create role rare_chief superuser;
grant rare_heir to rare_owner;
alter publication of_one owner to rare_owner;
alter publication of_all owner to rare_chief;
alter publication of_schemas owner to rare_chief;
alter role rare_chief nosuperuser;
grant rare_heir to rare_chief;
set role rare_owner;
alter publication of_one owner to rare_heir;
reset role;
do $$ begin execute format('grant create on database %I to rare_heir', current_database()); end $$;
set role rare_owner;
alter publication of_one owner to rare_heir;
set role rare_chief;
alter publication of_all owner to rare_heir;
alter publication of_schemas owner to rare_heir;
reset role;
select pubname, pubowner::regrole::text from pg_publication order by 1;
drop publication of_all, of_one, of_schemas;
drop owned by rare_heir;
drop role rare_owner, rare_heir, rare_chief;

-- Integers that are partitioned in the order of OIDs

create table unsigned (n int) partition by range (n oid_ops);
create table unsigned_low partition of unsigned for values from (0) to (100);
create table unsigned_high partition of unsigned for values from (100) to (maxvalue);
insert into unsigned values (5), (100), (-1);
select tableoid::regclass::text, n from unsigned order by n;
select n from unsigned where n < 50 order by n;

-- A user's operator class in the catalogs

create function by_tens(int, bigint) returns bigint language sql immutable return $1 / 10;
create function by_sign(int) returns int language sql immutable return sign($1);
create operator class one.tens_ops for type int using hash as operator 1 =, function 1 by_sign(int), function 2 by_tens(int, bigint);
select pg_describe_object(tableoid, oid, 0), pg_identify_object(tableoid, oid, 0), pg_identify_object_as_address(tableoid, oid, 0) from pg_opclass where opcname = 'tens_ops';
select amprocnum, amproc::text, amproclefttype::regtype, amprocrighttype::regtype from pg_amproc where oid >= 16384 order by 1;
select classid::regclass, deptype from pg_depend where refobjid = 'by_sign'::regproc;

-- SELECT INTO is never stored

create view wrong as select 1 into other;
create rule wrong as on insert to t do also select 1 into other;
create materialized view wrong as select 1 into other;
