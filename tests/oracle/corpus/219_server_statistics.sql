-- What is counted of databases and of the log; ages, sizes, control data.
create table events (id int primary key, v text);
create index by_v on events (v);
select pg_stat_force_next_flush();
select pg_stat_reset();
select stats_reset <= now(), stats_reset = pg_stat_get_db_stat_reset_time(datid), xact_rollback from pg_stat_database where datname = current_database();
insert into events select i, md5(i::text) from generate_series(1, 2000) i;
update events set v = 'x' where id between 1 and 3;
delete from events where id = 4;
begin;
insert into events values (1, 'twice');
rollback;
select pg_stat_force_next_flush();
select xact_commit >= 3, xact_rollback, tup_inserted >= 2000, tup_updated >= 3, tup_deleted >= 1, tup_returned >= tup_fetched, tup_fetched >= 4, blks_hit > 0, conflicts, active_time > 0, session_time > 0 from pg_stat_database where datname = current_database();
select confl_lock, confl_deadlock from pg_stat_database_conflicts where datname = current_database();
select pg_stat_get_db_numbackends(oid) >= 0, pg_stat_get_db_xact_commit(oid) >= 0, pg_stat_get_db_xact_rollback(oid) >= 0, pg_stat_get_db_deadlocks(oid) >= 0 from pg_database where datname = current_database();
select pg_stat_get_db_temp_files(oid) >= 0, pg_stat_get_db_temp_bytes(oid) >= 0, pg_stat_get_db_sessions(oid) >= 0, pg_stat_get_db_sessions_abandoned(oid) >= 0 from pg_database where datname = current_database();
select pg_stat_get_db_sessions_fatal(oid) >= 0, pg_stat_get_db_sessions_killed(oid) >= 0, pg_stat_get_db_session_time(oid) >= 0, pg_stat_get_db_active_time(oid) >= 0 from pg_database where datname = current_database();
select pg_stat_get_db_idle_in_transaction_time(oid) >= 0, pg_stat_get_db_blk_read_time(oid) >= 0, pg_stat_get_db_blk_write_time(oid) >= 0, pg_stat_get_db_tuples_returned(oid) >= 0 from pg_database where datname = current_database();
select pg_stat_get_db_tuples_fetched(oid) >= 0, pg_stat_get_db_tuples_inserted(oid) >= 0, pg_stat_get_db_tuples_updated(oid) >= 0, pg_stat_get_db_tuples_deleted(oid) >= 0 from pg_database where datname = current_database();
select pg_stat_get_db_blocks_hit(oid) >= 0, pg_stat_get_db_blocks_fetched(oid) >= 0 from pg_database where datname = current_database();
select pg_stat_get_db_conflict_all(oid), pg_stat_get_db_conflict_tablespace(oid), pg_stat_get_db_conflict_lock(oid), pg_stat_get_db_conflict_snapshot(oid) from pg_database where datname = current_database();
-- @differs18: wrong checksums are not counted by database
select pg_stat_get_db_conflict_bufferpin(oid), pg_stat_get_db_conflict_startup_deadlock(oid), pg_stat_get_db_checksum_failures(oid), pg_stat_get_db_checksum_last_failure(oid) from pg_database where datname = current_database();
select pg_stat_get_db_numbackends(12345), pg_stat_get_db_xact_commit(12345), pg_stat_get_db_xact_rollback(12345), pg_stat_get_db_deadlocks(12345);
select pg_stat_get_db_temp_files(12345), pg_stat_get_db_temp_bytes(12345), pg_stat_get_db_sessions(12345), pg_stat_get_db_sessions_abandoned(12345);
select pg_stat_get_db_sessions_fatal(12345), pg_stat_get_db_sessions_killed(12345), pg_stat_get_db_session_time(12345), pg_stat_get_db_active_time(12345);
select pg_stat_get_db_idle_in_transaction_time(12345), pg_stat_get_db_blk_read_time(12345), pg_stat_get_db_blk_write_time(12345), pg_stat_get_db_tuples_returned(12345);
select pg_stat_get_db_tuples_fetched(12345), pg_stat_get_db_tuples_inserted(12345), pg_stat_get_db_tuples_updated(12345), pg_stat_get_db_tuples_deleted(12345);
select pg_stat_get_db_blocks_hit(12345), pg_stat_get_db_blocks_fetched(12345), pg_stat_get_db_conflict_all(12345), pg_stat_get_db_conflict_tablespace(12345);
select pg_stat_get_db_conflict_lock(12345), pg_stat_get_db_conflict_snapshot(12345), pg_stat_get_db_conflict_bufferpin(12345), pg_stat_get_db_conflict_startup_deadlock(12345);
-- @differs18: wrong checksums are not counted by database
select pg_stat_get_db_checksum_failures(12345), pg_stat_get_db_checksum_last_failure(12345), pg_stat_get_db_stat_reset_time(12345);
select pg_stat_get_db_numbackends(null), pg_stat_get_db_xact_commit(null), pg_stat_get_db_xact_rollback(null), pg_stat_get_db_deadlocks(null);
select pg_stat_get_db_temp_files(null), pg_stat_get_db_temp_bytes(null), pg_stat_get_db_sessions(null), pg_stat_get_db_sessions_abandoned(null);
select pg_stat_get_db_sessions_fatal(null), pg_stat_get_db_sessions_killed(null), pg_stat_get_db_session_time(null), pg_stat_get_db_active_time(null);
select pg_stat_get_db_idle_in_transaction_time(null), pg_stat_get_db_blk_read_time(null), pg_stat_get_db_blk_write_time(null), pg_stat_get_db_tuples_returned(null);
select pg_stat_get_db_tuples_fetched(null), pg_stat_get_db_tuples_inserted(null), pg_stat_get_db_tuples_updated(null), pg_stat_get_db_tuples_deleted(null);
select pg_stat_get_db_blocks_hit(null), pg_stat_get_db_blocks_fetched(null), pg_stat_get_db_conflict_all(null), pg_stat_get_db_conflict_tablespace(null);
select pg_stat_get_db_conflict_lock(null), pg_stat_get_db_conflict_snapshot(null), pg_stat_get_db_conflict_bufferpin(null), pg_stat_get_db_conflict_startup_deadlock(null);
select pg_stat_get_db_checksum_failures(null), pg_stat_get_db_checksum_last_failure(null), pg_stat_get_db_stat_reset_time(null);

-- The log
select pg_stat_get_bgwriter_timed_checkpoints() >= 0, pg_stat_get_bgwriter_requested_checkpoints() >= 0, pg_stat_get_bgwriter_buf_written_checkpoints() >= 0, pg_stat_get_bgwriter_buf_written_clean() >= 0;
select pg_stat_get_bgwriter_maxwritten_clean() >= 0, pg_stat_get_checkpoint_write_time() >= 0, pg_stat_get_checkpoint_sync_time() >= 0, pg_stat_get_buf_written_backend() >= 0;
select pg_stat_get_buf_fsync_backend() >= 0, pg_stat_get_buf_alloc() >= 0;
select pg_stat_reset_shared('bgwriter'), pg_stat_reset_shared('archiver'), pg_stat_reset_slru(null);
select pg_stat_reset_shared('nothing');
select pg_stat_reset_slru('Notify'), pg_stat_reset_slru('other');
select pg_stat_get_bgwriter_timed_checkpoints() < 1000000, pg_stat_get_bgwriter_requested_checkpoints() < 1000000, pg_stat_get_bgwriter_buf_written_checkpoints() < 1000000, pg_stat_get_bgwriter_buf_written_clean() < 1000000;
select pg_stat_get_bgwriter_maxwritten_clean() < 1000000, pg_stat_get_checkpoint_write_time() < 1000000, pg_stat_get_checkpoint_sync_time() < 1000000, pg_stat_get_buf_written_backend() < 1000000;
select pg_stat_get_buf_fsync_backend() < 1000000, pg_stat_get_buf_alloc() < 1000000;
select pg_typeof(pg_stat_get_bgwriter_timed_checkpoints()), pg_typeof(pg_stat_get_bgwriter_requested_checkpoints()), pg_typeof(pg_stat_get_bgwriter_buf_written_checkpoints()), pg_typeof(pg_stat_get_bgwriter_buf_written_clean());
select pg_typeof(pg_stat_get_bgwriter_maxwritten_clean()), pg_typeof(pg_stat_get_checkpoint_write_time()), pg_typeof(pg_stat_get_checkpoint_sync_time()), pg_typeof(pg_stat_get_buf_written_backend());
select pg_typeof(pg_stat_get_buf_fsync_backend()), pg_typeof(pg_stat_get_buf_alloc());
select stats_reset = pg_stat_get_bgwriter_stat_reset_time(), pg_stat_get_bgwriter_stat_reset_time() <= now(), pg_stat_get_bgwriter_stat_reset_time() >= pg_postmaster_start_time() from pg_stat_bgwriter;
select archived_count, last_archived_wal, failed_count, stats_reset is null from pg_stat_archiver;
select archived_count, (pg_stat_get_archiver()).failed_count, (pg_stat_get_archiver()).last_failed_time from pg_stat_get_archiver();
select wal_records > 0, wal_bytes > 0 from pg_stat_wal;
select wal_bytes > 0, (pg_stat_get_wal()).wal_write >= 0, (pg_stat_get_wal()).wal_sync >= 0 from pg_stat_get_wal();
select count(*) from pg_stat_recovery_prefetch;
select count(*) > 0, sum(size) > 0, max(modification) <= clock_timestamp() from pg_ls_waldir() where name ~ '^[0-9A-F]{24}$';
select pg_current_logfile(), pg_current_logfile('stderr');
select setting from pg_show_all_settings() where name = 'track_counts';
select (select count(*) from pg_ls_archive_statusdir()), (select count(*) from pg_ls_tmpdir()), (select count(*) from pg_ls_tmpdir(1663));
select pg_stat_get_snapshot_timestamp(), pg_stat_get_snapshot_timestamp() is null, pg_typeof(pg_stat_get_snapshot_timestamp());

-- Sessions
select state, query like 'select state%', backend_type, gss_auth from pg_stat_get_activity(pg_backend_pid());
select count(*) from pg_stat_get_activity(null) where pid = pg_backend_pid();
select count(*) from pg_stat_get_activity(-5);

-- Control data and recovery
select pg_control_version, catalog_version_no, system_identifier <> 0 from pg_control_system();
select (pg_control_system()).system_identifier = (pg_control_system()).system_identifier;
select timeline_id, checkpoint_time <= clock_timestamp(), (pg_control_checkpoint()).prev_timeline_id, (pg_control_checkpoint()).redo_lsn >= '0/0' from pg_control_checkpoint();
select database_block_size, max_identifier_length, (pg_control_init()).max_index_columns, (pg_control_init()).float8_pass_by_value from pg_control_init();
select *, (pg_control_recovery()).backup_start_lsn, (pg_control_recovery()).backup_end_lsn from pg_control_recovery();
select pg_is_in_recovery();
select pg_get_wal_replay_pause_state();
select pg_wal_replay_pause();
select pg_wal_replay_resume();
select case when pg_is_in_recovery() then pg_get_wal_replay_pause_state() end;
select pg_get_wal_replay_pause_state() where false;
select pg_wal_replay_pause(), pg_wal_replay_resume() where false;
select pg_wal_replay_pause(), pg_wal_replay_resume() where pg_is_in_recovery();

-- Ages
select age(datfrozenxid) between 0 and 1000000, mxid_age(datminmxid) from pg_database where datname = current_database();
select age(relfrozenxid) between 0 and 1000000, mxid_age(relminmxid) from pg_class where relname = 'events';
select age(null::xid), mxid_age(null::xid);

-- Sizes
create table empty (id int, v text);
select pg_relation_size('empty'), pg_indexes_size('empty');
select pg_relation_size('events') between 80000 and 200000, pg_relation_size('by_v') between 80000 and 200000, pg_relation_size('events') % 8192;
select pg_total_relation_size('events') = pg_table_size('events') + pg_indexes_size('events'), pg_database_size(current_database()) >= pg_total_relation_size('events');
insert into empty select 1, string_agg(md5(i::text), '') from generate_series(1, 20000) i;
select pg_relation_size('empty'), pg_table_size('empty') > 600000;

analyze events;
select relpages between 10 and 25 from pg_class where relname = 'events';
create sequence numbers;
select relname from pg_statio_user_sequences;

-- Who may
create role watcher in role pg_monitor;
create role bystander;
set role watcher;
select count(*) > 0 from pg_ls_waldir();
select count(*) from pg_ls_archive_statusdir();
select pg_stat_reset_shared('wal');
set role bystander;
select count(*) from pg_ls_waldir();
select count(*) from pg_ls_archive_statusdir();
select count(*) from pg_ls_tmpdir();
select n_tup_upd from pg_stat_user_tables where relname = 'events';
reset role;
drop role watcher, bystander;
