-- A body's names mean other objects once the search path has changed under a running statement
create schema far;
create sequence s;
create function g() returns bigint language plpgsql as $$ begin return 0; end $$;
create function far.g() returns bigint language plpgsql as $$ begin return nextval('public.s'); end $$;
create function f(int) returns bigint language plpgsql stable as $$ begin return g(); end $$;
create function stamp() returns trigger language plpgsql as $$ begin new.b = g(); return new; end $$;
create function turn() returns trigger language plpgsql as $$ begin set local search_path = far, public; return null; end $$;
create table t (n int, a bigint default nextval('s'), b bigint);
create trigger stamp before insert on t for each row execute function stamp();
-- The statement changes it
insert into t (n) select n from set_config('search_path', 'far, public', true), generate_series(1, 3) n;
select * from t order by n;
-- A trigger changes it
create trigger turn before insert on t execute function turn();
insert into t (n) select generate_series(4, 6);
copy t (n) from stdin;
7
8
9
\.
select * from t order by n;
-- It changes between DECLARE and FETCH
begin;
declare c cursor for select a, f(n) from (select n, nextval('s') a from generate_series(1, 3) n) q;
set local search_path = far, public;
fetch all c;
commit;
-- A temporary view hides a table after the statement was prepared
create table source as select 0::bigint v;
create function h(int) returns bigint language plpgsql stable as $$ begin return (select v from source); end $$;
prepare pairs as select h(n) - a from (select n, nextval('s') a from generate_series(1, 3) n) q;
create temp view source as select nextval('s') v;
execute pairs;
