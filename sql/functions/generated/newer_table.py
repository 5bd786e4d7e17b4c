"""What differs in PostgreSQL 18's catalogs, written by ``tools/gen_function_table.py``.

Lines are as in the tables of 15. They are new, or take the place of the line with their OID.
"""

from typing import Final

NEWER_SIGNATURES: Final = """\
6291 any_value ai--- 0 0 anyelement anyelement - -
6292 any_value_transfn fis-- 0 0 anyelement anyelement,anyelement - -
6381 array_reverse fis-- 0 0 anyarray anyarray - -
6216 array_sample fvs-- 0 0 anyarray anyarray,int4 - -
6215 array_shuffle fvs-- 0 0 anyarray anyarray - -
6388 array_sort fis-- 0 0 anyarray anyarray - -
6389 array_sort fis-- 0 0 anyarray anyarray,bool array,descending -
6390 array_sort fis-- 0 0 anyarray anyarray,bool,bool array,descending,nulls_first -
6319 binary_upgrade_add_sub_rel_state fv--- 0 0 void text,oid,char,pg_lsn - -
6312 binary_upgrade_logical_slot_has_caught_up fvs-- 0 0 bool name - -
6320 binary_upgrade_replorigin_advance fv--- 0 0 void text,pg_lsn - -
6367 bytea fis-- 0 0 bytea int2 - -
6368 bytea fis-- 0 0 bytea int4 - -
6369 bytea fis-- 0 0 bytea int8 - -
6393 bytea_larger fis-- 0 0 bytea bytea,bytea - -
6394 bytea_smaller fis-- 0 0 bytea bytea,bytea - -
6412 casefold fis-- 0 0 text text - -
6364 crc32 fis-- 0 0 int8 bytea - -
6365 crc32c fis-- 0 0 int8 bytea - -
6221 date_add fss-- 0 0 timestamptz timestamptz,interval - -
6222 date_add fis-- 0 0 timestamptz timestamptz,interval,text - -
6223 date_subtract fss-- 0 0 timestamptz timestamptz,interval - -
6273 date_subtract fis-- 0 0 timestamptz timestamptz,interval,text - -
1284 date_trunc fis-- 0 0 timestamptz text,timestamptz,text - -
6219 erf fis-- 0 0 float8 float8 - -
6220 erfc fis-- 0 0 float8 float8 - -
6383 gamma fis-- 0 0 float8 float8 - -
6274 generate_series fisr- 0 0 timestamptz timestamptz,timestamptz,interval,text - -
6347 gist_translate_cmptype_common fis-- 0 0 int2 int4 - -
6348 has_largeobject_privilege fss-- 0 0 bool name,oid,text - -
6349 has_largeobject_privilege fss-- 0 0 bool oid,text - -
6350 has_largeobject_privilege fss-- 0 0 bool oid,oid,text - -
6417 hashbool fis-- 0 0 int4 bool - -
6418 hashboolextended fis-- 0 0 int8 bool,int8 - -
6413 hashbytea fis-- 0 0 int4 bytea - -
6414 hashbyteaextended fis-- 0 0 int8 bytea,int8 - -
6423 hashcid fis-- 0 0 int4 cid - -
6424 hashcidextended fis-- 0 0 int8 cid,int8 - -
6415 hashdate fis-- 0 0 int4 date - -
6416 hashdateextended fis-- 0 0 int8 date,int8 - -
6419 hashxid fis-- 0 0 int4 xid - -
6421 hashxid8 fis-- 0 0 int4 xid8 - -
6422 hashxid8extended fis-- 0 0 int8 xid8,int8 - -
6420 hashxidextended fis-- 0 0 int8 xid,int8 - -
6099 icu_unicode_version fis-- 0 0 text - - -
6370 int2 fis-- 0 0 int2 bytea - -
6371 int4 fis-- 0 0 int4 bytea - -
6372 int8 fis-- 0 0 int8 bytea - -
6276 json_agg_strict as--- 0 0 json anyelement - -
3197 json_object_agg as--- 0 0 json any,any key,value -
6280 json_object_agg_strict as--- 0 0 json any,any key,value -
6281 json_object_agg_unique as--- 0 0 json any,any key,value -
6282 json_object_agg_unique_strict as--- 0 0 json any,any key,value -
3261 json_strip_nulls fis-- 1 0 json json,bool target,strip_in_arrays -
6284 jsonb_agg_strict as--- 0 0 jsonb anyelement - -
3270 jsonb_object_agg ai--- 0 0 jsonb any,any key,value -
6288 jsonb_object_agg_strict ai--- 0 0 jsonb any,any key,value -
6289 jsonb_object_agg_unique ai--- 0 0 jsonb any,any key,value -
6290 jsonb_object_agg_unique_strict ai--- 0 0 jsonb any,any key,value -
6338 jsonb_populate_record_valid fs--- 0 0 bool anyelement,jsonb - -
3262 jsonb_strip_nulls fis-- 1 0 jsonb jsonb,bool target,strip_in_arrays -
6384 lgamma fis-- 0 0 float8 float8 - -
6373 max ai--- 0 0 record record - -
6395 max ai--- 0 0 bytea bytea - -
6374 min ai--- 0 0 record record - -
6396 min ai--- 0 0 bytea bytea - -
6321 pg_available_wal_summaries fvsr- 0 0 record - - tli:int8,start_lsn:pg_lsn,end_lsn:pg_lsn
6315 pg_basetype fss-- 0 0 regtype regtype - -
6398 pg_clear_attribute_stats fv--- 0 0 void text,text,text,bool schemaname,relname,attname,inherited -
6397 pg_clear_relation_stats fv--- 0 0 void text,text schemaname,relname -
6316 pg_column_toast_chunk_id fss-- 0 0 oid any - -
3444 pg_control_init fvs-- 0 0 record - - max_data_alignment:int4,database_block_size:int4,blocks_per_segment:int4,wal_block_size:int4,bytes_per_wal_segment:int4,max_identifier_length:int4,max_index_columns:int4,max_toast_chunk_size:int4,large_object_chunk_size:int4,float8_pass_by_value:bool,data_page_checksum_version:int4,default_char_signedness:bool
3786 pg_create_logical_replication_slot fvs-- 3 0 record name,name,bool,bool,bool slot_name,plugin,temporary,twophase,failover slot_name:name,lsn:pg_lsn
6385 pg_get_acl fss-- 0 0 _aclitem oid,oid,int4 classid,objid,objsubid -
6399 pg_get_aios fvsr- 0 0 record - - pid:int4,io_id:int4,io_generation:int8,state:text,operation:text,off:int8,length:int8,target:text,handle_data_len:int2,raw_result:int4,result:text,target_desc:text,f_sync:bool,f_localmem:bool,f_buffered:bool
2282 pg_get_backend_memory_contexts fvsr- 0 0 record - - name:text,ident:text,type:text,level:int4,path:_int4,total_bytes:int8,total_nblocks:int8,free_bytes:int8,free_chunks:int8,used_bytes:int8
6353 pg_get_loaded_modules fvsr- 0 0 record - - module_name:text,version:text,file_name:text
6119 pg_get_publication_tables fssrv 0 0 record _text pubname pubid:oid,relid:oid,attrs:int2vector,qual:pg_node_tree
3781 pg_get_replication_slots fs-r- 0 0 record - - slot_name:name,plugin:name,slot_type:text,datoid:oid,temporary:bool,active:bool,active_pid:int4,xmin:xid,catalog_xmin:xid,restart_lsn:pg_lsn,confirmed_flush_lsn:pg_lsn,wal_status:text,safe_wal_size:int8,two_phase:bool,two_phase_at:pg_lsn,inactive_since:timestamptz,conflicting:bool,invalidation_reason:text,failover:bool,synced:bool
6427 pg_get_sequence_data fvs-- 0 0 record regclass sequence_oid last_value:int8,is_called:bool
4100 pg_get_shmem_allocations_numa fvsr- 0 0 record - - name:text,numa_node:int4,size:int8
6318 pg_get_wait_events fvsr- 0 0 record - - type:text,name:text,description:text
6323 pg_get_wal_summarizer_state fvs-- 0 0 record - - summarized_tli:int8,summarized_lsn:pg_lsn,pending_lsn:pg_lsn,summarizer_pid:int4
3401 pg_hba_file_rules fvsr- 0 0 record - - rule_number:int4,file_name:text,line_number:int4,type:text,database:_text,user_name:_text,address:text,netmask:text,auth_method:text,options:_text,error:text
6250 pg_ident_file_mappings fvsr- 0 0 record - - map_number:int4,file_name:text,line_number:int4,map_name:text,sys_name:text,pg_username:text,error:text
6211 pg_input_error_info fss-- 0 0 record text,text value,type_name message:text,detail:text,hint:text,sql_error_code:text
6210 pg_input_is_valid fss-- 0 0 bool text,text - -
6305 pg_log_standby_snapshot fvs-- 0 0 pg_lsn - - -
3577 pg_logical_emit_message fvs-- 1 0 pg_lsn bool,text,text,bool transactional,prefix,message,flush -
3578 pg_logical_emit_message fvs-- 1 0 pg_lsn bool,text,bytea,bool transactional,prefix,message,flush -
6400 pg_ls_summariesdir fvsr- 0 0 record - - name:text,size:int8,modification:timestamptz
4099 pg_numa_available fss-- 0 0 bool - - -
2510 pg_prepared_statement fssr- 0 0 record - - name:text,statement:text,prepare_time:timestamptz,parameter_types:_regtype,result_types:_regtype,from_sql:bool,generic_plans:int8,custom_plans:int8
6209 pg_read_binary_file fvs-- 0 0 bytea text,bool - -
6208 pg_read_file fvs-- 0 0 text text,bool - -
6363 pg_restore_attribute_stats fv--v 0 0 bool any kwargs -
6362 pg_restore_relation_stats fv--v 0 0 bool any kwargs -
6213 pg_split_walfile_name fss-- 0 0 record text file_name segment_number:numeric,timeline_id:int8
2022 pg_stat_get_activity fs-r- 0 0 record int4 pid datid:oid,pid:int4,usesysid:oid,application_name:text,state:text,query:text,wait_event_type:text,wait_event:text,xact_start:timestamptz,query_start:timestamptz,backend_start:timestamptz,state_change:timestamptz,client_addr:inet,client_hostname:text,client_port:int4,backend_xid:xid,backend_xmin:xid,backend_type:text,ssl:bool,sslversion:text,sslcipher:text,sslbits:int4,ssl_client_dn:text,ssl_client_serial:numeric,ssl_issuer_dn:text,gss_auth:bool,gss_princ:text,gss_enc:bool,gss_delegation:bool,leader_pid:int4,query_id:int8
6386 pg_stat_get_backend_io fvsr- 0 0 record int4 backend_pid backend_type:text,object:text,context:text,reads:int8,read_bytes:numeric,read_time:float8,writes:int8,write_bytes:numeric,write_time:float8,writebacks:int8,writeback_time:float8,extends:int8,extend_bytes:numeric,extend_time:float8,hits:int8,evictions:int8,reuses:int8,fsyncs:int8,fsync_time:float8,stats_reset:timestamptz
6107 pg_stat_get_backend_subxact fss-- 0 0 record int4 bid subxact_count:int4,subxact_overflowed:bool
6313 pg_stat_get_backend_wal fvs-- 0 0 record int4 backend_pid wal_records:int8,wal_fpi:int8,wal_bytes:numeric,wal_buffers_full:int8,stats_reset:timestamptz
2771 pg_stat_get_checkpointer_buffers_written fss-- 0 0 int8 - - -
6377 pg_stat_get_checkpointer_num_performed fss-- 0 0 int8 - - -
2770 pg_stat_get_checkpointer_num_requested fss-- 0 0 int8 - - -
2769 pg_stat_get_checkpointer_num_timed fss-- 0 0 int8 - - -
6329 pg_stat_get_checkpointer_restartpoints_performed fss-- 0 0 int8 - - -
6328 pg_stat_get_checkpointer_restartpoints_requested fss-- 0 0 int8 - - -
6327 pg_stat_get_checkpointer_restartpoints_timed fss-- 0 0 int8 - - -
6366 pg_stat_get_checkpointer_slru_written fss-- 0 0 int8 - - -
6314 pg_stat_get_checkpointer_stat_reset_time fss-- 0 0 timestamptz - - -
3161 pg_stat_get_checkpointer_sync_time fss-- 0 0 float8 - - -
3160 pg_stat_get_checkpointer_write_time fss-- 0 0 float8 - - -
6309 pg_stat_get_db_conflict_logicalslot fss-- 0 0 int8 oid - -
6356 pg_stat_get_db_parallel_workers_launched fss-- 0 0 int8 oid - -
6355 pg_stat_get_db_parallel_workers_to_launch fss-- 0 0 int8 oid - -
6214 pg_stat_get_io fvsr- 0 0 record - - backend_type:text,object:text,context:text,reads:int8,read_bytes:numeric,read_time:float8,writes:int8,write_bytes:numeric,write_time:float8,writebacks:int8,writeback_time:float8,extends:int8,extend_bytes:numeric,extend_time:float8,hits:int8,evictions:int8,reuses:int8,fsyncs:int8,fsync_time:float8,stats_reset:timestamptz
6310 pg_stat_get_lastscan fss-- 0 0 timestamptz oid - -
6118 pg_stat_get_subscription fs-r- 0 0 record oid subid subid:oid,relid:oid,pid:int4,leader_pid:int4,received_lsn:pg_lsn,last_msg_send_time:timestamptz,last_msg_receipt_time:timestamptz,latest_end_lsn:pg_lsn,latest_end_time:timestamptz,worker_type:text
6231 pg_stat_get_subscription_stats fss-- 0 0 record oid subid subid:oid,apply_error_count:int8,sync_error_count:int8,confl_insert_exists:int8,confl_update_origin_differs:int8,confl_update_exists:int8,confl_update_missing:int8,confl_delete_origin_differs:int8,confl_delete_missing:int8,confl_multiple_unique_conflicts:int8,stats_reset:timestamptz
6360 pg_stat_get_total_analyze_time fss-- 0 0 float8 oid - -
6361 pg_stat_get_total_autoanalyze_time fss-- 0 0 float8 oid - -
6359 pg_stat_get_total_autovacuum_time fss-- 0 0 float8 oid - -
6358 pg_stat_get_total_vacuum_time fss-- 0 0 float8 oid - -
6217 pg_stat_get_tuples_newpage_updated fss-- 0 0 int8 oid - -
1136 pg_stat_get_wal fs--- 0 0 record - - wal_records:int8,wal_fpi:int8,wal_bytes:numeric,wal_buffers_full:int8,stats_reset:timestamptz
6218 pg_stat_get_xact_tuples_newpage_updated fvs-- 0 0 int8 oid - -
6230 pg_stat_have_stats fvs-- 0 0 bool text,oid,int8 - -
6387 pg_stat_reset_backend_stats fvs-- 0 0 void int4 - -
3775 pg_stat_reset_shared fv--- 1 0 void text target -
2307 pg_stat_reset_slru fv--- 1 0 void text target -
6344 pg_sync_replication_slots fvs-- 0 0 void - - -
2599 pg_timezone_abbrevs_abbrevs fssr- 0 0 record - - abbrev:text,utc_offset:interval,is_dst:bool
6401 pg_timezone_abbrevs_zone fssr- 0 0 record - - abbrev:text,utc_offset:interval,is_dst:bool
6322 pg_wal_summary_contents fvsr- 0 0 record int8,pg_lsn,pg_lsn tli,start_lsn,end_lsn relfilenode:oid,reltablespace:oid,reldatabase:oid,relforknumber:int2,relblocknumber:int8,is_limit_block:bool
6339 random fvs-- 0 0 int4 int4,int4 min,max -
6340 random fvs-- 0 0 int8 int8,int8 min,max -
6341 random fvs-- 0 0 numeric numeric,numeric min,max -
6212 random_normal fvs-- 2 0 float8 float8,float8 mean,stddev -
6375 record_larger fis-- 0 0 record record,record - -
6376 record_smaller fis-- 0 0 record record,record - -
6254 regexp_count fis-- 0 0 int4 text,text string,pattern -
6255 regexp_count fis-- 0 0 int4 text,text,int4 string,pattern,start -
6256 regexp_count fis-- 0 0 int4 text,text,int4,text string,pattern,start,flags -
6257 regexp_instr fis-- 0 0 int4 text,text string,pattern -
6258 regexp_instr fis-- 0 0 int4 text,text,int4 string,pattern,start -
6259 regexp_instr fis-- 0 0 int4 text,text,int4,int4 string,pattern,start,N -
6260 regexp_instr fis-- 0 0 int4 text,text,int4,int4,int4 string,pattern,start,N,endoption -
6261 regexp_instr fis-- 0 0 int4 text,text,int4,int4,int4,text string,pattern,start,N,endoption,flags -
6262 regexp_instr fis-- 0 0 int4 text,text,int4,int4,int4,text,int4 string,pattern,start,N,endoption,flags,subexpr -
6263 regexp_like fis-- 0 0 bool text,text string,pattern -
6264 regexp_like fis-- 0 0 bool text,text,text string,pattern,flags -
3396 regexp_match fis-- 0 0 _text text,text string,pattern -
3397 regexp_match fis-- 0 0 _text text,text,text string,pattern,flags -
2763 regexp_matches fisr- 0 0 _text text,text string,pattern -
2764 regexp_matches fisr- 0 0 _text text,text,text string,pattern,flags -
2284 regexp_replace fis-- 0 0 text text,text,text string,pattern,replacement -
2285 regexp_replace fis-- 0 0 text text,text,text,text string,pattern,replacement,flags -
6251 regexp_replace fis-- 0 0 text text,text,text,int4,int4,text string,pattern,replacement,start,N,flags -
6252 regexp_replace fis-- 0 0 text text,text,text,int4,int4 string,pattern,replacement,start,N -
6253 regexp_replace fis-- 0 0 text text,text,text,int4 string,pattern,replacement,start -
2767 regexp_split_to_array fis-- 0 0 _text text,text string,pattern -
2768 regexp_split_to_array fis-- 0 0 _text text,text,text string,pattern,flags -
2765 regexp_split_to_table fisr- 0 0 text text,text string,pattern -
2766 regexp_split_to_table fisr- 0 0 text text,text,text string,pattern,flags -
6265 regexp_substr fis-- 0 0 text text,text string,pattern -
6266 regexp_substr fis-- 0 0 text text,text,int4 string,pattern,start -
6267 regexp_substr fis-- 0 0 text text,text,int4,int4 string,pattern,start,N -
6268 regexp_substr fis-- 0 0 text text,text,int4,int4,text string,pattern,start,N,flags -
6269 regexp_substr fis-- 0 0 text text,text,int4,int4,text,int4 string,pattern,start,N,flags,subexpr -
6382 reverse fis-- 0 0 bytea bytea - -
3538 string_agg ai--- 0 0 text text,text value,delimiter -
3545 string_agg ai--- 0 0 bytea bytea,bytea value,delimiter -
6311 system_user fss-- 0 0 text - - -
6425 timestamptz_hash fis-- 0 0 int4 timestamptz - -
6426 timestamptz_hash_extended fis-- 0 0 int8 timestamptz,int8 - -
6334 timezone fss-- 0 0 timestamp timestamptz - -
6335 timezone fss-- 0 0 timestamptz timestamp - -
6336 timezone fss-- 0 0 timetz timetz - -
6330 to_bin fis-- 0 0 text int4 - -
6331 to_bin fis-- 0 0 text int8 - -
6332 to_oct fis-- 0 0 text int4 - -
6333 to_oct fis-- 0 0 text int8 - -
6317 to_regtypemod fss-- 0 0 int4 text - -
6105 unicode_assigned fis-- 0 0 bool text - -
4549 unicode_version fis-- 0 0 text - - -
6342 uuid_extract_timestamp fis-- 0 0 timestamptz uuid - -
6343 uuid_extract_version fis-- 0 0 int2 uuid - -
6428 uuidv4 fvs-- 0 0 uuid - - -
6429 uuidv7 fvs-- 0 0 uuid - - -
6430 uuidv7 fvs-- 0 0 uuid interval shift -
3813 xmltext fis-- 0 0 xml text - -
"""

NEWER_INTERNALS: Final = """\
6296 array_agg_array_combine fi--- 0 0 internal internal,internal - -
6298 array_agg_array_deserialize fis-- 0 0 internal bytea,internal - -
6297 array_agg_array_serialize fis-- 0 0 bytea internal - -
6293 array_agg_combine fi--- 0 0 internal internal,internal - -
6295 array_agg_deserialize fis-- 0 0 internal bytea,internal - -
6294 array_agg_serialize fis-- 0 0 bytea internal - -
6408 btboolskipsupport fis-- 0 0 void internal - -
6406 btcharskipsupport fis-- 0 0 void internal - -
6402 btint2skipsupport fis-- 0 0 void internal - -
6403 btint4skipsupport fis-- 0 0 void internal - -
6404 btint8skipsupport fis-- 0 0 void internal - -
6405 btoidskipsupport fis-- 0 0 void internal - -
6407 date_skipsupport fis-- 0 0 void internal - -
1844 interval_avg fi--- 0 0 interval internal - -
1843 interval_avg_accum fi--- 0 0 internal internal,interval - -
3549 interval_avg_accum_inv fi--- 0 0 internal internal,interval - -
3325 interval_avg_combine fi--- 0 0 internal internal,internal - -
6325 interval_avg_deserialize fis-- 0 0 internal bytea,internal - -
6324 interval_avg_serialize fis-- 0 0 bytea internal - -
6326 interval_sum fi--- 0 0 interval internal - -
6275 json_agg_strict_transfn fs--- 0 0 internal internal,anyelement - -
6277 json_object_agg_strict_transfn fs--- 0 0 internal internal,any,any - -
6279 json_object_agg_unique_strict_transfn fs--- 0 0 internal internal,any,any - -
6278 json_object_agg_unique_transfn fs--- 0 0 internal internal,any,any - -
6283 jsonb_agg_strict_transfn fs--- 0 0 internal internal,anyelement - -
6285 jsonb_object_agg_strict_transfn fs--- 0 0 internal internal,any,any - -
6287 jsonb_object_agg_unique_strict_transfn fs--- 0 0 internal internal,any,any - -
6286 jsonb_object_agg_unique_transfn fs--- 0 0 internal internal,any,any - -
6391 range_sortsupport fis-- 0 0 void internal - -
6299 string_agg_combine fi--- 0 0 internal internal,internal - -
6301 string_agg_deserialize fis-- 0 0 internal bytea,internal - -
6300 string_agg_serialize fis-- 0 0 bytea internal - -
6409 timestamp_skipsupport fis-- 0 0 void internal - -
6410 uuid_skipsupport fis-- 0 0 void internal - -
"""

NEWER_REFERENCED_OIDS: Final = """\
6292 6347 6367 6368 6369 6370 6371 6372 6375 6376 6393 6394 6413 6414 6415 6416 6417 6418 6419 6420
6421 6422 6423 6424 6425 6426
"""

REMOVED_OIDS: Final = """\
2775 3063
"""

NEWER_CASTS: Final = """\
bytea int8 6372 e f
bytea int2 6370 e f
bytea int4 6371 e f
int8 bytea 6369 e f
int2 bytea 6367 e f
int4 bytea 6368 e f
"""
