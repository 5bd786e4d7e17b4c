-- currval is the value that the present row has drawn, in triggers and in RETURNING.
create table t (id serial primary key, seen bigint, v int);
insert into t (v) select g from generate_series(1, 3) g returning id, currval('t_id_seq'), lastval();
create function drawn() returns bigint language sql begin atomic select currval('t_id_seq'); end;
create function note() returns trigger language plpgsql as $$begin new.seen := drawn(); return new; end$$;
create trigger note before insert on t for each row execute function note();
insert into t (v) values (4), (5), (6);
insert into t (v) select g from generate_series(7, 9) g;
with made as (insert into t (v) select g from generate_series(10, 11) g returning id, seen) select * from made order by id;
merge into t using generate_series(12, 13) g on v = g when not matched then insert (v) values (g);
copy t (v) from stdin;
14
15
\.
select count(*), bool_and(id = seen) from t where v > 3;
create table p (id serial, seen bigint, v int) partition by hash (v);
create table p0 partition of p for values with (modulus 1, remainder 0);
create function last() returns trigger language plpgsql as $$begin new.seen := lastval(); return new; end$$;
create trigger last before insert on p0 for each row execute function last();
insert into p (v) values (1), (2), (3);
select id, seen from p order by id;
