-- What is counted of tables, indexes and functions.
create table counted (id int, v text) with (autovacuum_enabled = false);
select n_tup_ins, n_tup_upd, n_tup_del, n_live_tup, n_mod_since_analyze, n_ins_since_vacuum, vacuum_count, analyze_count, last_vacuum is null, last_analyze is null from pg_stat_user_tables where relname = 'counted';
select pg_stat_get_tuples_inserted('counted'::regclass), pg_stat_get_tuples_updated('counted'::regclass), pg_stat_get_tuples_deleted('counted'::regclass), pg_stat_get_live_tuples('counted'::regclass);
select pg_stat_get_mod_since_analyze('counted'::regclass), pg_stat_get_ins_since_vacuum('counted'::regclass), pg_stat_get_vacuum_count('counted'::regclass), pg_stat_get_autovacuum_count('counted'::regclass);
select pg_stat_get_analyze_count('counted'::regclass), pg_stat_get_autoanalyze_count('counted'::regclass);
select pg_stat_get_last_vacuum_time('counted'::regclass), pg_stat_get_last_autovacuum_time('counted'::regclass), pg_stat_get_last_analyze_time('counted'::regclass), pg_stat_get_last_autoanalyze_time('counted'::regclass);
select pg_stat_get_numscans('counted'::regclass), pg_stat_get_tuples_returned('counted'::regclass), pg_stat_get_tuples_fetched('counted'::regclass), pg_stat_get_tuples_hot_updated('counted'::regclass);
select pg_stat_get_dead_tuples('counted'::regclass), pg_stat_get_blocks_fetched('counted'::regclass), pg_stat_get_blocks_hit('counted'::regclass);

-- Written rows; those that are rolled back count, but are not live
insert into counted select i, 'v' || i from generate_series(1, 100) i;
update counted set v = 'new' where id <= 10;
delete from counted where id > 95;
begin;
insert into counted values (200, 'undone');
rollback;
begin;
insert into counted values (201, 'kept');
savepoint s;
insert into counted values (202, 'undone'), (203, 'undone');
delete from counted where id = 1;
rollback to s;
commit;
select pg_stat_force_next_flush();
select n_tup_ins, n_tup_upd, n_tup_del, n_live_tup, n_mod_since_analyze, n_ins_since_vacuum, vacuum_count, analyze_count, last_vacuum is null, last_analyze is null from pg_stat_user_tables where relname = 'counted';
select pg_stat_get_tuples_inserted('counted'::regclass), pg_stat_get_tuples_updated('counted'::regclass), pg_stat_get_tuples_deleted('counted'::regclass), pg_stat_get_live_tuples('counted'::regclass);
select pg_stat_get_mod_since_analyze('counted'::regclass), pg_stat_get_ins_since_vacuum('counted'::regclass), pg_stat_get_vacuum_count('counted'::regclass), pg_stat_get_autovacuum_count('counted'::regclass);
select pg_stat_get_analyze_count('counted'::regclass), pg_stat_get_autoanalyze_count('counted'::regclass);
select pg_stat_get_numscans('counted'::regclass) >= 0, pg_stat_get_tuples_returned('counted'::regclass) >= 0, pg_stat_get_tuples_fetched('counted'::regclass) >= 0, pg_stat_get_tuples_hot_updated('counted'::regclass) >= 0;
select pg_stat_get_dead_tuples('counted'::regclass) >= 0, pg_stat_get_blocks_fetched('counted'::regclass) >= 0, pg_stat_get_blocks_hit('counted'::regclass) >= 0;
select seq_scan, idx_scan from pg_stat_user_tables where relname = 'counted';
analyze counted;
select n_tup_ins, n_tup_upd, n_tup_del, n_live_tup, n_mod_since_analyze, n_ins_since_vacuum, vacuum_count, analyze_count, last_vacuum is null, last_analyze is null from pg_stat_user_tables where relname = 'counted';
vacuum counted;
insert into counted values (300, 'later');
select pg_stat_force_next_flush();
select n_tup_ins, n_tup_upd, n_tup_del, n_live_tup, n_mod_since_analyze, n_ins_since_vacuum, vacuum_count, analyze_count, last_vacuum is null, last_analyze is null from pg_stat_user_tables where relname = 'counted';
select pg_stat_get_last_vacuum_time('counted'::regclass) <= now(), pg_stat_get_last_autovacuum_time('counted'::regclass) <= now(), pg_stat_get_last_analyze_time('counted'::regclass) <= now(), pg_stat_get_last_autoanalyze_time('counted'::regclass) <= now();
alter table counted alter id type bigint;
select pg_stat_force_next_flush();
select n_tup_ins, n_live_tup from pg_stat_all_tables where relname = 'counted';
truncate counted;
select pg_stat_force_next_flush();
insert into counted values (1, 'first'), (2, 'second');
select pg_stat_force_next_flush();
select n_tup_ins, n_live_tup from pg_stat_all_tables where relname = 'counted';

-- The running transaction's
begin;
select pg_stat_get_xact_tuples_inserted('counted'::regclass), pg_stat_get_xact_tuples_updated('counted'::regclass), pg_stat_get_xact_tuples_deleted('counted'::regclass);
select pg_stat_get_xact_numscans('counted'::regclass), pg_stat_get_xact_tuples_returned('counted'::regclass), pg_stat_get_xact_tuples_fetched('counted'::regclass), pg_stat_get_xact_tuples_hot_updated('counted'::regclass);
select pg_stat_get_xact_blocks_fetched('counted'::regclass), pg_stat_get_xact_blocks_hit('counted'::regclass);
insert into counted values (3, 'third');
update counted set v = 'all';
delete from counted where id = 1;
select seq_scan, seq_tup_read, n_tup_ins, n_tup_upd, n_tup_del from pg_stat_xact_user_tables where relname = 'counted';
select pg_stat_get_xact_tuples_inserted('counted'::regclass), pg_stat_get_xact_tuples_updated('counted'::regclass), pg_stat_get_xact_tuples_deleted('counted'::regclass);
select pg_stat_get_xact_numscans('counted'::regclass) >= 0, pg_stat_get_xact_tuples_returned('counted'::regclass) >= 0, pg_stat_get_xact_tuples_fetched('counted'::regclass) >= 0, pg_stat_get_xact_tuples_hot_updated('counted'::regclass) >= 0;
select pg_stat_get_xact_blocks_fetched('counted'::regclass) >= 0, pg_stat_get_xact_blocks_hit('counted'::regclass) >= 0;
select n_tup_ins from pg_stat_user_tables where relname = 'counted';
commit;

-- Scans
create table sought (id int primary key, code int, v text) with (autovacuum_enabled = false);
create index by_code on sought (code);
insert into sought select i, i / 2, 'v' from generate_series(1, 1000) i;
analyze sought;
select pg_stat_force_next_flush();
select pg_stat_reset_single_table_counters('sought'::regclass);
select v from sought where id = 500;
select v from sought where id = 5000;
select v from sought where code = 7;
select v from sought where id between 510 and 512;
select pg_stat_force_next_flush();
select indexrelname, idx_scan, idx_tup_read, idx_tup_fetch from pg_stat_user_indexes where relname = 'sought' order by 1;
select seq_scan, idx_scan, idx_tup_fetch, n_tup_ins, analyze_count, last_analyze from pg_stat_user_tables where relname = 'sought';
select pg_stat_get_numscans('by_code'::regclass), pg_stat_get_tuples_returned('by_code'::regclass);
select max(v) from sought;
select pg_stat_force_next_flush();
select seq_scan, heap_blks_hit > 0, idx_blks_hit > 0 from pg_stat_user_tables join pg_statio_user_tables using (relid) where relid = 'sought'::regclass;
select pg_stat_reset_single_table_counters('by_code'::regclass), pg_stat_reset_single_table_counters(0);
select indexrelname, idx_scan, idx_tup_read, idx_tup_fetch from pg_stat_user_indexes where relname = 'sought' order by 1;

-- Functions
create function leaf(n int) returns int language plpgsql as $$begin return n + 1; end$$;
create function root(n int) returns int language plpgsql as $$begin perform pg_sleep(0.01); return leaf(n) + leaf(n); end$$;
select root(1);
select pg_stat_force_next_flush();
select count(*) from pg_stat_user_functions;
set track_functions = 'pl';
begin;
select root(1);
select funcname, calls from pg_stat_xact_user_functions order by 1;
select pg_stat_get_xact_function_calls('leaf'::regproc), pg_stat_get_xact_function_total_time('root'::regproc) >= 9, pg_stat_get_xact_function_self_time('root'::regproc) >= 9;
select pg_stat_get_xact_function_calls('root'::regproc), pg_stat_get_xact_function_total_time('leaf'::regproc) >= 0, pg_stat_get_xact_function_self_time('leaf'::regproc) >= 0;
commit;
select root(2);
select pg_stat_force_next_flush();
select funcname, calls, total_time >= self_time from pg_stat_user_functions order by 1;
select pg_stat_get_function_calls('leaf'::regproc), pg_stat_get_function_total_time('root'::regproc) >= 19, pg_stat_get_function_self_time('root'::regproc) >= 19;
select pg_stat_reset_single_function_counters('root'::regproc), pg_stat_reset_single_function_counters(0), pg_stat_reset_single_function_counters(null);
select pg_stat_get_function_calls('leaf'::regproc), pg_stat_get_function_total_time('leaf'::regproc) >= 0, pg_stat_get_function_self_time('leaf'::regproc) >= 0;
select funcname from pg_stat_user_functions where calls > 0;
reset track_functions;

-- Of nothing
select pg_stat_get_tuples_inserted(0), pg_stat_get_tuples_updated(0), pg_stat_get_tuples_deleted(0), pg_stat_get_live_tuples(0);
select pg_stat_get_mod_since_analyze(0), pg_stat_get_ins_since_vacuum(0), pg_stat_get_vacuum_count(0), pg_stat_get_autovacuum_count(0);
select pg_stat_get_analyze_count(0), pg_stat_get_autoanalyze_count(0), pg_stat_get_last_vacuum_time(0), pg_stat_get_last_autovacuum_time(0);
select pg_stat_get_last_analyze_time(0), pg_stat_get_last_autoanalyze_time(0), pg_stat_get_numscans(0), pg_stat_get_tuples_returned(0);
select pg_stat_get_tuples_fetched(0), pg_stat_get_tuples_hot_updated(0), pg_stat_get_dead_tuples(0), pg_stat_get_blocks_fetched(0);
select pg_stat_get_blocks_hit(0), pg_stat_get_xact_tuples_inserted(0), pg_stat_get_xact_tuples_updated(0), pg_stat_get_xact_tuples_deleted(0);
select pg_stat_get_xact_numscans(0), pg_stat_get_xact_tuples_returned(0), pg_stat_get_xact_tuples_fetched(0), pg_stat_get_xact_tuples_hot_updated(0);
select pg_stat_get_xact_blocks_fetched(0), pg_stat_get_xact_blocks_hit(0), pg_stat_get_function_calls(0), pg_stat_get_xact_function_calls(0);
select pg_stat_get_xact_function_total_time(0), pg_stat_get_xact_function_self_time(0), pg_stat_get_function_total_time(0), pg_stat_get_function_self_time(0);
