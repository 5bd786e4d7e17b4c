-- Routines, operators and casts in the catalogs.
-- @exact
create schema aside;
create role shown_user;
create table stock (id int primary key, label varchar(10), amount numeric(6,2), tags text[]);
create sequence tickets;
create function plain(int, text) returns text language sql as 'select $2';
create function twice(n int) returns int language sql immutable strict parallel safe leakproof cost 3 return n * 2;
create function twice(n numeric) returns numeric language sql stable parallel restricted return n * 2;
create function aside.twice(n int) returns int language sql return n + n;
create function aside.hidden() returns void language plpgsql security definer as $$ begin end $$;
create function "Mixed Modes"(a int, out "B" text, inout c date default '2020-02-03', variadic d int[] default '{}') language sql as 'select null::text, c';
create function listed(top bigint default 5, pattern varchar default null, f float8 default -1) returns table (id int, "order" text) language sql rows 12 as 'select 1, ''x''';
create function rows_of(stock[]) returns setof stock language sql as 'select * from unnest($1)';
create function first_of(variadic anyarray) returns anyelement language sql as 'select $1[1]';
create function tuned() returns text language sql set search_path = aside, "Odd, one", '$user' set datestyle = german, dmy set lock_timeout = 50 as $x$ select '$function$' $x$;
create function pathless() returns int language sql set search_path = '' as 'select 1';
create procedure restock(which int, out was numeric, inout more numeric) language plpgsql as $$ begin was := 1; end $$;
create procedure idle() language sql begin atomic end;
create aggregate product(factor numeric) (sfunc = numeric_mul, stype = numeric, initcond = 1, finalfunc = twice);
create aggregate counted(*) (sfunc = int8inc, stype = int8, initcond = 0, msfunc = int8inc, minvfunc = int8dec, mstype = int8, minitcond = 0);
create function near(int, int) returns bool language sql immutable return abs($1 - $2) < 2;
create operator <~> (leftarg = int, rightarg = int, function = near, commutator = <~>, negator = <!>, restrict = eqsel);
create operator aside.## (rightarg = int, function = twice);
create function amount_of(stock) returns numeric language sql return $1.amount;
create cast (stock as numeric) with function amount_of as implicit;
create cast (stock as bytea) with inout;
comment on function twice(int) is 'doubles';
comment on aggregate product(numeric) is 'multiplies';
comment on operator <~> (int, int) is 'at most one apart';
comment on cast (stock as numeric) is 'the amount';
revoke execute on function plain, listed from public;
grant execute on function listed to shown_user with grant option;
create view mine as select * from pg_proc where pronamespace in ('public'::regnamespace, 'aside'::regnamespace);

-- pg_proc and its relatives
select proname, prokind, prosecdef, proleakproof, proisstrict, proretset, provolatile, proparallel, procost, prorows from mine;
select proname, pronargs, pronargdefaults, provariadic, oidvectortypes(proargtypes), proallargtypes, proargmodes, proargnames from mine;
select proname, lanname, prosrc, probin, prosqlbody is null, proconfig, proacl::text from mine join pg_language l on l.oid = prolang;
select proname, pg_get_expr(proargdefaults, 0), pg_get_expr(proargdefaults, 0, true) from mine where pronargdefaults > 0;
select proname, prorettype::regtype::text, proargtypes::regtype[]::text from mine;
select count(*) from pg_proc where proname = 'twice';
select aggfnoid::text, aggkind, aggtransfn::text, aggfinalfn::text, aggmtransfn::text, aggminvtransfn::text, aggfinalmodify, aggmfinalmodify, aggtranstype, aggmtranstype, agginitval, aggminitval from pg_aggregate join mine on oid = aggfnoid;
select oprname, oprkind, oprleft, oprright, oprresult, oprcom::regoperator::text, oprnegate::regoper::text, oprcode::text, oprrest::text from pg_operator where oid > 16383;
select oprcom::regoperator, oprnegate::regoperator from pg_operator where oid = '<(int,bigint)'::regoperator;
select casttarget, castfunc::regproc::text, castcontext, castmethod from pg_cast where castsource = 'stock'::regtype;
select pg_get_function_arguments(oid), pg_get_function_identity_arguments(oid), pg_get_function_result(oid) from mine;
select pg_get_function_arguments(oid), pg_get_function_result(oid) from pg_proc where proname in ('mode', 'percentile_disc', 'json_each', 'concat_ws');
select n, pg_get_function_arg_default('"Mixed Modes"'::regproc, n) from generate_series(-1, 5) n;
select pg_get_functiondef(oid) from mine where prokind <> 'a';
select pg_get_functiondef('int4pl'::regproc);
select pg_get_functiondef('product'::regproc);
select pg_get_functiondef('sum(int)'::regprocedure);
select pg_get_functiondef(1), pg_get_function_sqlbody('plain'::regproc), pg_get_function_result('stock'::regclass), pg_function_is_visible(1);
select obj_description('twice(int)'::regprocedure, 'pg_proc'), obj_description('twice(int)'::regprocedure, 'pg_class'), obj_description('<~>'::regoper);
select pg_describe_object(classoid, objoid, objsubid), description from pg_description where objoid > 16383 and classoid <> 2615;
\df
\df+ twice
\df+ listed
\df aside.*
\df twice numeric
\dfa
\dfp
\sf tuned
\sf+ restock
\sf twice
\da
\do
\do+ aside.*
\dC+ stock
\dL plpgsql
\dx

-- Names
select oid::regproc::text, oid::regprocedure::text, pg_function_is_visible(oid) from mine;
select oid::regoper::text, oid::regoperator::text, pg_operator_is_visible(oid) from pg_operator where oid > 16383;
set search_path = aside, public;
select oid::regproc::text, oid::regprocedure::text, pg_function_is_visible(oid) from mine;
select '##(none,int)'::regoperator::text, 'twice(int)'::regprocedure = 'aside.twice'::regproc;
reset search_path;
select to_regproc('twice'), to_regproc('hidden'), to_regprocedure('plain(int)'), to_regoperator('<~>(text,text)'), to_regproc('nowhere.f');
select 'restock(int, numeric)'::regprocedure::text, 'corpus_95.aside.hidden'::regproc::text;
select 'twice'::regproc;
select 'public.twice'::regproc;
select 'hidden'::regproc;
select 'aside.plain'::regproc;
select 'pg_catalog.plain'::regproc;
select 'nowhere.plain'::regproc;
select 'other.public.plain'::regproc;
select 'a.b.c.plain'::regproc;
select 'Mixed Modes'::regproc;
select '"mixed modes"'::regproc;
select 'plain'::regprocedure;
select 'plain(int'::regprocedure;
select 'plain(int,)'::regprocedure;
select 'plain(int, varchar)'::regprocedure;
select 'plain(int, nothing_known)'::regprocedure;
select 'listed()'::regprocedure;
select 'restock(int, numeric, numeric)'::regprocedure;
select 'first_of(int[])'::regprocedure;
select 'rows_of(stock)'::regprocedure;
select 'aside.<~>'::regoper;
select '<~>(int)'::regoperator;
select '<~>(int, int, int)'::regoperator;
select '<~>(int, bigint)'::regoperator;
select '##(none, int)'::regoperator;
select 'aside.##(int, none)'::regoperator;
select i.* from mine, pg_identify_object('pg_proc'::regclass, oid, 0) i;
select i.* from mine, pg_identify_object_as_address('pg_proc'::regclass, oid, 0) i;
select i.* from pg_operator, pg_identify_object(2617, oid, 0) i where oid > 16383;
select i.* from pg_cast, pg_identify_object(2605, oid, 0) i where oid > 16383;
select * from pg_identify_object(1255, 1, 0);

-- Privileges
select proname, has_function_privilege('shown_user', oid, 'execute'), has_function_privilege('shown_user', oid, 'execute with grant option') from mine;
select has_function_privilege('plain(int,text)', 'usage');
select has_function_privilege('plain', 'execute');
select has_function_privilege('plain()', 'execute');
select has_function_privilege('nobody_known', 'plain(int,text)', 'execute');
revoke usage on language plpgsql from public;
select lanname, lanacl::text, has_language_privilege('shown_user', oid, 'usage') from pg_language where lanpltrusted;
select has_language_privilege('cobol', 'usage');
select has_language_privilege('sql', 'execute');
select grantor::text, grantee::text, routine_name::text, privilege_type::text, is_grantable::text from information_schema.routine_privileges where routine_name in ('plain', 'listed', 'idle');
select to_jsonb(r) - 'specific_name' from information_schema.routines r where routine_schema in ('public', 'aside');
select to_jsonb(p) - 'specific_name' from information_schema.parameters p where specific_schema = 'public';
set role shown_user;
select routine_name::text, routine_definition::text from information_schema.routines where routine_schema = 'public';
select 'aside.hidden'::regproc;
select to_regprocedure('aside.hidden()');
reset role;

-- Standard bodies
create function b_value(a int[], "Day" date) returns text return case when a[1] <~> 3 then 'near' when "Day" > '2001-02-03' then plain(1, 'late') end;
create function b_query(wanted text) returns numeric return (select sum(amount) from stock where label = wanted and id not in (select 1)) + length(wanted);
create function b_select(x int, y int) returns record begin atomic select x, $2, x + 1, operator(aside.##) x as doubled; select id, x, 'a' from stock s order by 1 limit x; end;
create function b_insert(x int) returns setof stock begin atomic insert into stock values (x, 'new', 1, null); insert into stock (id) values (1), (default); insert into stock default values; insert into stock select x + 1 from stock on conflict (id) do update set amount = excluded.amount + 1 where stock.id > 0 returning *; end;
create procedure b_change(x int) begin atomic update stock s set (label, amount) = ('a', x), tags[1] = label from stock o, generate_series(1, 2) g where o.id = s.id and false; end;
create procedure b_change(x int) begin atomic update stock s set (label, amount) = ('a', x), tags[1] = o.label from stock o, generate_series(1, 2) g where o.id = s.id; with gone as (delete from stock where id = x returning id) delete from stock using gone where stock.id = gone.id + 1; end;
create procedure b_merge() begin atomic merge into stock t using (values (1)) v (n) on t.id = n when matched and amount > 0 then update set amount = 0 when matched then delete when not matched and n > 1 then do nothing when not matched then insert values (n, 'm'); end;
create function b_ticket(base int default twice(2)) returns bigint return nextval('tickets') + base;
create function b_calls(s smallint) returns text begin atomic select twice(n => s + 1), first_of(s, s), first_of(variadic array[1]), nullif(label, ''), label is not distinct from 'a', ("Mixed Modes"(1)).c from stock; select product(amount), counted(*), string_agg(tags[1], ',') from stock; select amount_of(stock) || '' from stock; end;
\sf b_value
\sf b_query
\sf b_select
\sf b_insert
\sf b_change
\sf b_merge
\sf b_ticket
\sf b_calls
set datestyle = german;
select pg_get_function_sqlbody('b_value'::regproc);
reset datestyle;
select routine_name::text, sequence_name::text from information_schema.routine_sequence_usage where routine_schema = 'public';
select distinct routine_name::text, table_name::text from information_schema.routine_table_usage where routine_schema = 'public';
select column_name::text from information_schema.routine_column_usage where routine_name = 'b_query';
select rtrim(specific_name, '0123456789'), rtrim(routine_name, '0123456789') from information_schema.routine_routine_usage where specific_schema = 'public';

-- Definitions follow what they call.
create table uses (n int default twice(1) check (n <~> 2), note text default '"routine 1" ''1259''::regclass', m int check (case when m > 0 then true end));
create index on uses (twice(n)) where near(n, 1);
create view using_view as select twice(n), operator(aside.##) n + 1 as m, n <~> any (array[1]) as o from uses, listed() l;
select table_name::text, rtrim(specific_name, '0123456789') from information_schema.view_routine_usage where table_schema = 'public';
alter function twice(int) rename to doubled;
alter operator <~> (int, int) set schema aside;
alter sequence tickets rename to coupons;
\d uses
\sv using_view
\sf b_ticket
select pg_get_viewdef('using_view');
select column_default::text from information_schema.columns where table_name = 'uses';
drop view mine;
select distinct pg_describe_object(classid, objid, objsubid), pg_describe_object(refclassid, refobjid, refobjsubid), deptype from pg_depend where objid > 16383 and (classid in (2605, 2617) or refclassid in (1255, 2612, 2617));
drop owned by shown_user;
drop role shown_user;
