"""PostgreSQL's C symbols, written by ``tools/gen_symbol_table.py``.

A function whose symbol is its name is left out. ``BUILT_IN_SYMBOLS`` has an OID and a symbol in
each line, ``MODULE_SYMBOLS`` an extension, PostgreSQL's symbol and nodedb's.
"""

from typing import Final

BUILT_IN_SYMBOLS: Final = """\
77 chartoi4
78 i4tochar
89 pgsql_version
235 i2tod
236 i2tof
237 dtoi2
238 ftoi2
311 ftod
312 dtof
313 i2toi4
314 i4toi2
316 i4tod
317 dtoi4
318 i4tof
319 ftoi4
320 width_bucket_float8
376 text_to_array_null
384 array_to_text_null
394 text_to_array
395 array_to_text
401 rtrim1
406 name_text
407 text_name
408 name_bpchar
409 bpchar_name
438 pg_num_nulls
440 pg_num_nonnulls
480 int84
481 int48
482 i8tod
483 dtoi8
598 inet_abbrev
599 cidr_abbrev
605 inet_set_masklen
635 cidr_set_masklen
652 i8tof
653 ftoi8
683 network_network
696 network_netmask
697 network_masklen
698 network_broadcast
699 network_host
710 current_user
711 network_family
714 int82
715 be_lo_create
720 byteaoctetlen
721 byteaGetByte
722 byteaSetByte
723 byteaGetBit
724 byteaSetBit
730 network_show
749 byteaoverlay
752 byteaoverlay_no_len
753 macaddr_trunc
754 int28
764 be_lo_import
765 be_lo_export
767 be_lo_import_with_oid
849 textpos
860 char_bpchar
868 textpos
877 text_substr
881 ltrim1
882 rtrim1
883 text_substr_no_len
885 btrim1
936 text_substr
937 text_substr_no_len
938 generate_series_timestamp
939 generate_series_timestamptz
940 int2mod
941 int4mod
944 text_char
946 char_text
947 int8mod
952 be_lo_open
953 be_lo_close
954 be_loread
955 be_lowrite
956 be_lo_lseek
957 be_lo_creat
958 be_lo_tell
964 be_lo_unlink
975 box_area
976 box_width
977 box_height
979 path_area
981 box_diagonal
992 point_slope
993 lseg_construct
1004 be_lo_truncate
1026 timestamptz_izone
1062 aclitem_eq
1066 generate_series_step_int4
1067 generate_series_int4
1068 generate_series_step_int8
1069 generate_series_int8
1079 text_regclass
1152 timestamp_eq
1153 timestamp_ne
1154 timestamp_lt
1155 timestamp_le
1156 timestamp_ge
1157 timestamp_gt
1158 float8_timestamptz
1159 timestamptz_zone
1171 timestamptz_part
1172 interval_part
1174 date_timestamptz
1175 interval_justify_hours
1178 timestamptz_date
1181 xid_age
1188 timestamp_mi
1192 generate_subscripts_nodir
1194 dlog10
1195 timestamp_smaller
1196 timestamp_larger
1199 timestamptz_age
1200 interval_scale
1217 timestamptz_trunc
1218 interval_trunc
1264 PG_char_to_encoding
1271 overlaps_timetz
1272 datetime_timestamp
1273 timetz_part
1284 timestamptz_trunc_zone
1286 array_fill_with_lower_bounds
1287 i8tooid
1288 oidtoi8
1293 multirange_unnest
1294 currtid_byrelname
1295 interval_justify_days
1297 datetimetz_timestamptz
1304 overlaps_timestamp
1308 overlaps_time
1314 timestamp_cmp
1316 timestamp_time
1317 textlen
1318 bpcharlen
1319 xideq
1340 dlog10
1341 dlog1
1342 dround
1343 dtrunc
1344 dsqrt
1345 dcbrt
1346 dpow
1347 dexp
1359 datetimetz_timestamptz
1362 network_hostmask
1367 bpcharlen
1368 dpow
1369 textlen
1370 time_interval
1372 bpcharlen
1373 date_finite
1374 textoctetlen
1375 bpcharoctetlen
1376 numeric_fac
1381 textlen
1385 time_part
1388 timestamptz_timetz
1389 timestamp_finite
1390 interval_finite
1394 float4abs
1395 float8abs
1396 int8abs
1397 int4abs
1398 int2abs
1400 text_name
1401 name_text
1404 textoverlay
1405 textoverlay_no_len
1406 point_vert
1407 point_horiz
1408 lseg_parallel
1409 lseg_perp
1410 lseg_vertical
1411 lseg_horizontal
1412 line_parallel
1413 line_perp
1414 line_vertical
1415 line_horizontal
1416 circle_center
1419 interval_time
1421 points_box
1430 path_isclosed
1431 path_isopen
1433 path_close
1434 path_open
1440 construct_point
1446 poly_box
1447 poly_path
1448 box_poly
1449 path_poly
1468 circle_area
1469 circle_diameter
1470 circle_radius
1473 cr_circle
1474 poly_circle
1475 circle_poly
1479 box_circle
1480 circle_box
1493 line_construct_pp
1530 lseg_length
1531 path_length
1532 lseg_center
1534 box_center
1540 poly_center
1541 box_diagonal
1542 box_center
1543 circle_center
1545 path_npoints
1556 poly_npoints
1569 textlike
1570 textnlike
1571 namelike
1572 namenlike
1574 nextval_oid
1575 currval_oid
1576 setval_oid
1597 PG_encoding_to_char
1598 drandom
1600 dasin
1601 dacos
1602 datan
1603 datan2
1604 dsin
1605 dcos
1606 dtan
1607 dcot
1610 dpi
1631 textlike
1632 textnlike
1640 pg_get_viewdef_name
1656 texticregexeq
1657 texticregexne
1658 textregexeq
1659 textregexne
1660 texticlike
1661 texticnlike
1666 biteq
1667 bitne
1668 bitge
1669 bitgt
1670 bitle
1671 bitlt
1672 bitcmp
1673 bit_and
1674 bit_or
1680 bitsubstr
1681 bitlength
1682 bitoctetlength
1683 bitfromint4
1684 bittoint4
1698 bitposition
1699 bitsubstr_no_len
1705 numeric_abs
1706 numeric_sign
1707 numeric_round
1709 numeric_trunc
1711 numeric_ceil
1712 numeric_floor
1713 length_in_encoding
1714 pg_convert_from
1715 inet_to_cidr
1717 pg_convert_to
1728 numeric_mod
1730 numeric_sqrt
1732 numeric_exp
1734 numeric_ln
1736 numeric_log
1738 numeric_power
1740 int4_numeric
1742 float4_numeric
1743 float8_numeric
1744 numeric_int4
1745 numeric_float4
1746 numeric_float8
1765 setval3_oid
1768 interval_to_char
1770 timestamptz_to_char
1772 numeric_to_char
1773 int4_to_char
1774 int8_to_char
1775 float4_to_char
1776 float8_to_char
1777 numeric_to_number
1779 numeric_int8
1781 int8_numeric
1782 int2_numeric
1783 numeric_int2
1813 pg_convert
1845 to_ascii_default
1846 to_ascii_enc
1847 to_ascii_encname
1922 has_table_privilege_name_name
1923 has_table_privilege_name_id
1924 has_table_privilege_id_name
1925 has_table_privilege_id_id
1926 has_table_privilege_name
1927 has_table_privilege_id
1946 binary_encode
1947 binary_decode
1961 timestamp_scale
1967 timestamptz_scale
1968 time_scale
1969 timetz_scale
1973 numeric_div_trunc
1986 similar_to_escape_2
1987 similar_to_escape_1
2007 bytealike
2008 byteanlike
2009 like_escape_bytea
2010 byteaoctetlen
2012 bytea_substr
2013 bytea_substr_no_len
2014 byteapos
2015 byteatrim
2019 timestamptz_time
2020 timestamp_trunc
2021 timestamp_part
2024 date_timestamp
2025 datetime_timestamp
2027 timestamptz_timestamp
2028 timestamp_timestamptz
2029 timestamp_date
2037 timetz_zone
2038 timetz_izone
2041 overlaps_timestamp
2046 timetz_time
2047 time_timetz
2048 timestamp_finite
2049 timestamp_to_char
2058 timestamp_age
2069 timestamp_zone
2070 timestamp_izone
2073 textregexsubstr
2075 bitfromint8
2076 bittoint8
2077 show_config_by_name
2078 set_config_by_name
2084 show_all_settings
2085 bytea_substr
2086 bytea_substr_no_len
2087 replace_text
2089 to_hex32
2090 to_hex64
2167 numeric_ceil
2168 pg_database_size_name
2169 numeric_power
2170 width_bucket_numeric
2181 has_sequence_privilege_name_name
2182 has_sequence_privilege_name_id
2183 has_sequence_privilege_id_name
2184 has_sequence_privilege_id_id
2185 has_sequence_privilege_name
2186 has_sequence_privilege_id
2250 has_database_privilege_name_name
2251 has_database_privilege_name_id
2252 has_database_privilege_id_name
2253 has_database_privilege_id_id
2254 has_database_privilege_name
2255 has_database_privilege_id
2256 has_function_privilege_name_name
2257 has_function_privilege_name_id
2258 has_function_privilege_id_name
2259 has_function_privilege_id_id
2260 has_function_privilege_name
2261 has_function_privilege_id
2262 has_language_privilege_name_name
2263 has_language_privilege_name_id
2264 has_language_privilege_id_name
2265 has_language_privilege_id_id
2266 has_language_privilege_name
2267 has_language_privilege_id
2268 has_schema_privilege_name_name
2269 has_schema_privilege_name_id
2270 has_schema_privilege_id_name
2271 has_schema_privilege_id_id
2272 has_schema_privilege_name
2273 has_schema_privilege_id
2284 textregexreplace_noopt
2285 textregexreplace
2308 dceil
2309 dfloor
2310 dsign
2311 md5_text
2319 pg_encoding_max_length_sql
2320 dceil
2321 md5_bytea
2322 pg_tablespace_size_oid
2323 pg_tablespace_size_name
2324 pg_database_size_oid
2331 array_unnest
2390 has_tablespace_privilege_name_name
2391 has_tablespace_privilege_name_id
2392 has_tablespace_privilege_id_name
2393 has_tablespace_privilege_id_id
2394 has_tablespace_privilege_name
2395 has_tablespace_privilege_id
2462 dsinh
2463 dcosh
2464 dtanh
2465 dasinh
2466 dacosh
2467 datanh
2504 pg_get_ruledef_ext
2505 pg_get_viewdef_name_ext
2506 pg_get_viewdef_ext
2507 pg_get_indexdef_ext
2508 pg_get_constraintdef_ext
2509 pg_get_expr_ext
2557 int4_bool
2558 bool_int4
2580 jsonb_float8
2622 pg_rotate_logfile_v2
2623 pg_stat_file_1arg
2624 pg_read_file_off_len
2625 pg_ls_dir_1arg
2647 now
2705 pg_has_role_name_name
2706 pg_has_role_name_id
2707 pg_has_role_id_name
2708 pg_has_role_id_id
2709 pg_has_role_name
2710 pg_has_role_id
2711 interval_justify_interval
2730 pg_get_triggerdef_ext
2731 dasind
2732 dacosd
2733 datand
2734 datan2d
2735 dsind
2736 dcosd
2737 dtand
2738 dcotd
2763 regexp_matches_no_flags
2765 regexp_split_to_table_no_flags
2767 regexp_split_to_array_no_flags
2880 pg_advisory_lock_int8
2881 pg_advisory_lock_shared_int8
2882 pg_try_advisory_lock_int8
2883 pg_try_advisory_lock_shared_int8
2884 pg_advisory_unlock_int8
2885 pg_advisory_unlock_shared_int8
2886 pg_advisory_lock_int4
2887 pg_advisory_lock_shared_int4
2888 pg_try_advisory_lock_int4
2889 pg_try_advisory_lock_shared_int4
2890 pg_advisory_unlock_int4
2891 pg_advisory_unlock_shared_int4
2896 texttoxml
2922 xmltotext
2939 pg_snapshot_in
2940 pg_snapshot_out
2941 pg_snapshot_recv
2942 pg_snapshot_send
2943 pg_current_xact_id
2944 pg_current_snapshot
2945 pg_snapshot_xmin
2946 pg_snapshot_xmax
2947 pg_snapshot_xip
2948 pg_visible_in_snapshot
2971 booltext
3000 has_foreign_data_wrapper_privilege_name_name
3001 has_foreign_data_wrapper_privilege_name_id
3002 has_foreign_data_wrapper_privilege_id_name
3003 has_foreign_data_wrapper_privilege_id_id
3004 has_foreign_data_wrapper_privilege_name
3005 has_foreign_data_wrapper_privilege_id
3006 has_server_privilege_name_name
3007 has_server_privilege_name_id
3008 has_server_privilege_id_name
3009 has_server_privilege_id_id
3010 has_server_privilege_name
3011 has_server_privilege_id
3012 has_column_privilege_name_name_name
3013 has_column_privilege_name_name_attnum
3014 has_column_privilege_name_id_name
3015 has_column_privilege_name_id_attnum
3016 has_column_privilege_id_name_name
3017 has_column_privilege_id_name_attnum
3018 has_column_privilege_id_id_name
3019 has_column_privilege_id_id_attnum
3020 has_column_privilege_name_name
3021 has_column_privilege_name_attnum
3022 has_column_privilege_id_name
3023 has_column_privilege_id_attnum
3024 has_any_column_privilege_name_name
3025 has_any_column_privilege_name_id
3026 has_any_column_privilege_id_name
3027 has_any_column_privilege_id_id
3028 has_any_column_privilege_name
3029 has_any_column_privilege_id
3030 bitoverlay
3031 bitoverlay_no_len
3032 bitgetbit
3033 bitsetbit
3058 text_concat
3059 text_concat_ws
3060 text_left
3061 text_right
3062 text_reverse
3076 ginarrayextract_2args
3077 gin_extract_tsvector_2args
3087 gin_extract_tsquery_5args
3088 gin_tsquery_consistent_6args
3089 pg_advisory_xact_lock_int8
3090 pg_advisory_xact_lock_shared_int8
3091 pg_try_advisory_xact_lock_int8
3092 pg_try_advisory_xact_lock_shared_int8
3093 pg_advisory_xact_lock_int4
3094 pg_advisory_xact_lock_shared_int4
3095 pg_try_advisory_xact_lock_int4
3096 pg_try_advisory_xact_lock_shared_int4
3138 has_type_privilege_name_name
3139 has_type_privilege_name_id
3140 has_type_privilege_id_name
3141 has_type_privilege_id_id
3142 has_type_privilege_name
3143 has_type_privilege_id
3154 array_to_json_pretty
3156 row_to_json_pretty
3159 pg_get_viewdef_wrap
3166 pg_size_pretty_numeric
3170 be_lo_lseek64
3171 be_lo_tell64
3172 be_lo_truncate64
3179 array_cardinality
3199 json_build_array_noargs
3201 json_build_object_noargs
3203 json_object_two_arg
3218 width_bucket_array
3259 generate_series_step_numeric
3260 generate_series_numeric
3264 jsonb_object_two_arg
3272 jsonb_build_array_noargs
3274 jsonb_build_object_noargs
3278 array_position_start
3281 numeric_scale
3293 pg_read_file_v2
3294 show_config_by_name_missing_ok
3295 pg_read_binary_file_off_len_missing
3299 row_security_active_name
3303 jsonb_delete_idx
3309 xidneq
3313 tsm_bernoulli_handler
3314 tsm_system_handler
3319 tsvector_filter
3320 tsvector_setweight_by_filter
3321 tsvector_delete_str
3322 tsvector_unnest
3323 tsvector_delete_arr
3329 show_all_file_settings
3343 jsonb_delete_array
3348 pg_current_xact_id_if_assigned
3360 pg_xact_status
3396 regexp_match_no_flags
3419 sha224_bytea
3420 sha256_bytea
3421 sha384_bytea
3422 sha512_bytea
3427 pg_stats_ext_mcvlist_items
3449 jsonb_numeric
3450 jsonb_int2
3451 jsonb_int4
3452 jsonb_int8
3453 jsonb_float4
3457 be_lo_from_bytea
3458 be_lo_get
3459 be_lo_get_fragment
3460 be_lo_put
3463 make_timestamptz_at_timezone
3530 enum_range_bounds
3531 enum_range_all
3539 text_format
3540 text_format_nv
3556 jsonb_bool
3577 pg_logical_emit_message_text
3578 pg_logical_emit_message_bytea
3623 tsvector_strip
3624 tsvector_setweight
3672 tsquery_numnode
3673 tsquerytree
3684 tsquery_rewrite
3685 tsquery_rewrite_query
3689 ts_stat1
3690 ts_stat2
3696 text_starts_with
3703 ts_rank_wttf
3704 ts_rank_wtt
3705 ts_rank_ttf
3706 ts_rank_tt
3707 ts_rankcd_wttf
3708 ts_rankcd_wtt
3709 ts_rankcd_ttf
3710 ts_rankcd_tt
3711 tsvector_length
3713 ts_token_type_byid
3714 ts_token_type_byname
3715 ts_parse_byid
3716 ts_parse_byname
3743 ts_headline_byid_opt
3744 ts_headline_byid
3745 to_tsvector_byid
3746 to_tsquery_byid
3747 plainto_tsquery_byid
3752 tsvector_update_trigger_byid
3753 tsvector_update_trigger_bycolumn
3754 ts_headline_opt
3790 gtsvector_consistent_oldsig
3791 gin_extract_tsquery_oldsig
3792 gin_tsquery_consistent_oldsig
3793 gtsquery_consistent_oldsig
3801 pg_current_logfile_1arg
3811 int4_cash
3812 int8_cash
3823 cash_numeric
3824 numeric_cash
3826 pg_read_file_all
3827 pg_read_binary_file_off_len
3828 pg_read_binary_file_all
3840 range_constructor2
3841 range_constructor3
3844 range_constructor2
3845 range_constructor3
3848 range_lower
3849 range_upper
3850 range_empty
3851 range_lower_inc
3852 range_upper_inc
3853 range_lower_inf
3854 range_upper_inf
3933 range_constructor2
3934 range_constructor3
3937 range_constructor2
3938 range_constructor3
3941 range_constructor2
3942 range_constructor3
3943 acldefault_sql
3945 range_constructor2
3946 range_constructor3
3987 hypothetical_rank_final
3989 hypothetical_percent_rank_final
3991 hypothetical_cume_dist_final
3993 hypothetical_dense_rank_final
4067 boxes_bound_box
4091 point_box
4099 pg_rotate_logfile
4100 pg_read_file
4112 macaddr8_trunc
4123 macaddrtomacaddr8
4124 macaddr8tomacaddr
4126 in_range_int8_int8
4127 in_range_int4_int8
4128 in_range_int4_int4
4129 in_range_int4_int2
4130 in_range_int2_int8
4131 in_range_int2_int4
4132 in_range_int2_int2
4133 in_range_date_interval
4134 in_range_timestamp_interval
4135 in_range_timestamptz_interval
4136 in_range_interval_interval
4137 in_range_time_interval
4138 in_range_timetz_interval
4139 in_range_float8_float8
4140 in_range_float4_float8
4141 in_range_numeric_numeric
4201 ts_headline_jsonb_byid_opt
4202 ts_headline_jsonb_byid
4203 ts_headline_jsonb_opt
4204 ts_headline_jsonb
4205 ts_headline_json_byid_opt
4206 ts_headline_json_byid
4207 ts_headline_json_opt
4208 ts_headline_json
4209 jsonb_string_to_tsvector
4210 json_string_to_tsvector
4211 jsonb_string_to_tsvector_byid
4212 json_string_to_tsvector_byid
4214 jsonb_to_tsvector_byid
4216 json_to_tsvector_byid
4220 pg_copy_physical_replication_slot_a
4221 pg_copy_physical_replication_slot_b
4222 pg_copy_logical_replication_slot_a
4223 pg_copy_logical_replication_slot_b
4224 pg_copy_logical_replication_slot_c
4228 range_merge_from_multirange
4235 multirange_lower
4236 multirange_upper
4237 multirange_empty
4238 multirange_lower_inc
4239 multirange_upper_inc
4240 multirange_lower_inf
4241 multirange_upper_inf
4280 multirange_constructor0
4281 multirange_constructor1
4282 multirange_constructor2
4283 multirange_constructor0
4284 multirange_constructor1
4285 multirange_constructor2
4286 multirange_constructor0
4287 multirange_constructor1
4288 multirange_constructor2
4289 multirange_constructor0
4290 multirange_constructor1
4291 multirange_constructor2
4292 multirange_constructor0
4293 multirange_constructor1
4294 multirange_constructor2
4295 multirange_constructor0
4296 multirange_constructor1
4297 multirange_constructor2
4298 multirange_constructor1
4350 unicode_normalize_func
4351 unicode_is_normalized
5004 tsquery_phrase_distance
5006 phraseto_tsquery_byid
5007 websearch_to_tsquery_byid
5029 pg_ls_tmpdir_noargs
5030 pg_ls_tmpdir_1arg
5042 numeric_min_scale
5043 numeric_trim_scale
5044 int4gcd
5045 int8gcd
5046 int4lcm
5047 int8lcm
5048 numeric_gcd
5049 numeric_lcm
5071 xid8toxid
6103 numeric_pg_lsn
6160 text_to_table
6161 text_to_table_null
6162 bit_bit_count
6163 bytea_bit_count
6177 timestamp_bin
6178 timestamptz_bin
6195 bytealtrim
6196 byteartrim
6199 extract_date
6200 extract_time
6201 extract_timetz
6202 extract_timestamp
6203 extract_timestamptz
6204 extract_interval
6205 has_parameter_privilege_name_name
6206 has_parameter_privilege_id_name
6207 has_parameter_privilege_name
6208 pg_read_file_all_missing
6209 pg_read_binary_file_all_missing
6212 drandom_normal
6219 derf
6220 derfc
6221 timestamptz_pl_interval
6222 timestamptz_pl_interval_at_zone
6223 timestamptz_mi_interval
6226 range_agg_finalfn
6251 textregexreplace_extended
6252 textregexreplace_extended_no_flags
6253 textregexreplace_extended_no_n
6254 regexp_count_no_start
6255 regexp_count_no_flags
6257 regexp_instr_no_start
6258 regexp_instr_no_n
6259 regexp_instr_no_endoption
6260 regexp_instr_no_flags
6261 regexp_instr_no_subexpr
6263 regexp_like_no_flags
6265 regexp_substr_no_start
6266 regexp_substr_no_n
6267 regexp_substr_no_flags
6268 regexp_substr_no_subexpr
6273 timestamptz_mi_interval_at_zone
6274 generate_series_timestamptz_at_zone
6330 to_bin32
6331 to_bin64
6332 to_oct32
6333 to_oct64
6334 timestamptz_at_local
6335 timestamp_at_local
6336 timetz_at_local
6339 int4random
6340 int8random
6341 numeric_random
6348 has_largeobject_privilege_name_id
6349 has_largeobject_privilege_id
6350 has_largeobject_privilege_id_id
6364 crc32_bytea
6365 crc32c_bytea
6367 int2_bytea
6368 int4_bytea
6369 int8_bytea
6370 bytea_int2
6371 bytea_int4
6372 bytea_int8
6382 bytea_reverse
6383 dgamma
6384 dlgamma
6389 array_sort_order
6390 array_sort_order_nulls_first
6428 gen_random_uuid
6430 uuidv7_interval
"""

MODULE_SYMBOLS: Final = """\
cube cube_a_f8 cube(float8[])
cube cube_a_f8_f8 cube(float8[], float8[])
cube cube_c_f8 cube(cube, float8)
cube cube_c_f8_f8 cube(cube, float8, float8)
cube cube_f8 cube(float8)
cube cube_f8_f8 cube(float8, float8)
fuzzystrmatch levenshtein_less_equal_with_costs levenshtein_less_equal(text, text, int, int, int, int)
fuzzystrmatch levenshtein_with_costs levenshtein(text, text, int, int, int)
fuzzystrmatch soundex text_soundex(text)
hstore hstore_akeys akeys(hstore)
hstore hstore_avals avals(hstore)
hstore hstore_concat hs_concat(hstore, hstore)
hstore hstore_contained hs_contained(hstore, hstore)
hstore hstore_contains hs_contains(hstore, hstore)
hstore hstore_defined defined(hstore, text)
hstore hstore_defined isdefined(hstore, text)
hstore hstore_delete delete(hstore, text)
hstore hstore_delete_array delete(hstore, text[])
hstore hstore_delete_hstore delete(hstore, hstore)
hstore hstore_each each(hs hstore, OUT key text, OUT value text)
hstore hstore_exists exist(hstore, text)
hstore hstore_exists isexists(hstore, text)
hstore hstore_exists_all exists_all(hstore, text[])
hstore hstore_exists_any exists_any(hstore, text[])
hstore hstore_fetchval fetchval(hstore, text)
hstore hstore_from_array hstore(text[])
hstore hstore_from_arrays hstore(text[], text[])
hstore hstore_from_record hstore(record)
hstore hstore_from_text hstore(text, text)
hstore hstore_from_text tconvert(text, text)
hstore hstore_populate_record populate_record(anyelement, hstore)
hstore hstore_skeys skeys(hstore)
hstore hstore_slice_to_array slice_array(hstore, text[])
hstore hstore_slice_to_hstore slice(hstore, text[])
hstore hstore_svals svals(hstore)
isn accept_weak_input isn_weak(boolean)
isn isbn_cast_from_ean13 isbn(ean13)
isn isbn_cast_from_ean13 isbn13(ean13)
isn isbn_in isbn13_in(cstring)
isn ismn_cast_from_ean13 ismn(ean13)
isn ismn_cast_from_ean13 ismn13(ean13)
isn ismn_in ismn13_in(cstring)
isn issn_cast_from_ean13 issn(ean13)
isn issn_cast_from_ean13 issn13(ean13)
isn issn_in issn13_in(cstring)
isn upc_cast_from_ean13 upc(ean13)
isn weak_input_status isn_weak()
ltree _lca lca(ltree[])
ltree ltree_index index(ltree, ltree)
ltree ltree_index index(ltree, ltree, int4)
pg_stat_statements pg_stat_statements_1_10 pg_stat_statements(showtext bool, OUT userid oid, OUT dbid oid, OUT toplevel bool, OUT queryid int8, OUT query text, OUT plans int8, OUT total_plan_time float8, OUT min_plan_time float8, OUT max_plan_time float8, OUT mean_plan_time float8, OUT stddev_plan_time float8, OUT calls int8, OUT total_exec_time float8, OUT min_exec_time float8, OUT max_exec_time float8, OUT mean_exec_time float8, OUT stddev_exec_time float8, OUT rows int8, OUT shared_blks_hit int8, OUT shared_blks_read int8, OUT shared_blks_dirtied int8, OUT shared_blks_written int8, OUT local_blks_hit int8, OUT local_blks_read int8, OUT local_blks_dirtied int8, OUT local_blks_written int8, OUT temp_blks_read int8, OUT temp_blks_written int8, OUT blk_read_time float8, OUT blk_write_time float8, OUT temp_blk_read_time float8, OUT temp_blk_write_time float8, OUT wal_records int8, OUT wal_fpi int8, OUT wal_bytes numeric, OUT jit_functions int8, OUT jit_generation_time float8, OUT jit_inlining_count int8, OUT jit_inlining_time float8, OUT jit_optimization_count int8, OUT jit_optimization_time float8, OUT jit_emission_count int8, OUT jit_emission_time float8)
pg_stat_statements pg_stat_statements_1_10 pg_stat_statements(showtext bool, OUT userid oid, OUT dbid oid, OUT toplevel bool, OUT queryid int8, OUT query text, OUT plans int8, OUT total_plan_time float8, OUT min_plan_time float8, OUT max_plan_time float8, OUT mean_plan_time float8, OUT stddev_plan_time float8, OUT calls int8, OUT total_exec_time float8, OUT min_exec_time float8, OUT max_exec_time float8, OUT mean_exec_time float8, OUT stddev_exec_time float8, OUT rows int8, OUT shared_blks_hit int8, OUT shared_blks_read int8, OUT shared_blks_dirtied int8, OUT shared_blks_written int8, OUT local_blks_hit int8, OUT local_blks_read int8, OUT local_blks_dirtied int8, OUT local_blks_written int8, OUT temp_blks_read int8, OUT temp_blks_written int8, OUT shared_blk_read_time float8, OUT shared_blk_write_time float8, OUT local_blk_read_time float8, OUT local_blk_write_time float8, OUT temp_blk_read_time float8, OUT temp_blk_write_time float8, OUT wal_records int8, OUT wal_fpi int8, OUT wal_bytes numeric, OUT jit_functions int8, OUT jit_generation_time float8, OUT jit_inlining_count int8, OUT jit_inlining_time float8, OUT jit_optimization_count int8, OUT jit_optimization_time float8, OUT jit_emission_count int8, OUT jit_emission_time float8, OUT jit_deform_count int8, OUT jit_deform_time float8, OUT stats_since timestamptz, OUT minmax_stats_since timestamptz)
pg_stat_statements pg_stat_statements_1_10 pg_stat_statements(showtext bool, OUT userid oid, OUT dbid oid, OUT toplevel bool, OUT queryid int8, OUT query text, OUT plans int8, OUT total_plan_time float8, OUT min_plan_time float8, OUT max_plan_time float8, OUT mean_plan_time float8, OUT stddev_plan_time float8, OUT calls int8, OUT total_exec_time float8, OUT min_exec_time float8, OUT max_exec_time float8, OUT mean_exec_time float8, OUT stddev_exec_time float8, OUT rows int8, OUT shared_blks_hit int8, OUT shared_blks_read int8, OUT shared_blks_dirtied int8, OUT shared_blks_written int8, OUT local_blks_hit int8, OUT local_blks_read int8, OUT local_blks_dirtied int8, OUT local_blks_written int8, OUT temp_blks_read int8, OUT temp_blks_written int8, OUT shared_blk_read_time float8, OUT shared_blk_write_time float8, OUT local_blk_read_time float8, OUT local_blk_write_time float8, OUT temp_blk_read_time float8, OUT temp_blk_write_time float8, OUT wal_records int8, OUT wal_fpi int8, OUT wal_bytes numeric, OUT wal_buffers_full int8, OUT jit_functions int8, OUT jit_generation_time float8, OUT jit_inlining_count int8, OUT jit_inlining_time float8, OUT jit_optimization_count int8, OUT jit_optimization_time float8, OUT jit_emission_count int8, OUT jit_emission_time float8, OUT jit_deform_count int8, OUT jit_deform_time float8, OUT parallel_workers_to_launch int8, OUT parallel_workers_launched int8, OUT stats_since timestamptz, OUT minmax_stats_since timestamptz)
pg_stat_statements pg_stat_statements_reset_1_11 pg_stat_statements_reset(userid oid DEFAULT 0, dbid oid DEFAULT 0, queryid int8 DEFAULT 0, minmax_only bool DEFAULT false)
pg_stat_statements pg_stat_statements_reset_1_7 pg_stat_statements_reset(userid oid DEFAULT 0, dbid oid DEFAULT 0, queryid int8 DEFAULT 0)
pgcrypto pg_armor armor(bytea)
pgcrypto pg_armor armor(bytea, text[], text[])
pgcrypto pg_check_fipsmode fips_mode()
pgcrypto pg_crypt crypt(text, text)
pgcrypto pg_dearmor dearmor(text)
pgcrypto pg_decrypt decrypt(bytea, bytea, text)
pgcrypto pg_decrypt_iv decrypt_iv(bytea, bytea, bytea, text)
pgcrypto pg_digest digest(bytea, text)
pgcrypto pg_digest digest(text, text)
pgcrypto pg_encrypt encrypt(bytea, bytea, text)
pgcrypto pg_encrypt_iv encrypt_iv(bytea, bytea, bytea, text)
pgcrypto pg_gen_salt gen_salt(text)
pgcrypto pg_gen_salt_rounds gen_salt(text, int4)
pgcrypto pg_hmac hmac(bytea, bytea, text)
pgcrypto pg_hmac hmac(text, text, text)
pgcrypto pg_random_bytes gen_random_bytes(int4)
pgcrypto pg_random_uuid gen_random_uuid()
pgcrypto pgp_key_id_w pgp_key_id(bytea)
pgcrypto pgp_pub_decrypt_text pgp_pub_decrypt(bytea, bytea)
pgcrypto pgp_pub_decrypt_text pgp_pub_decrypt(bytea, bytea, text)
pgcrypto pgp_pub_decrypt_text pgp_pub_decrypt(bytea, bytea, text, text)
pgcrypto pgp_pub_encrypt_text pgp_pub_encrypt(text, bytea)
pgcrypto pgp_pub_encrypt_text pgp_pub_encrypt(text, bytea, text)
pgcrypto pgp_sym_decrypt_text pgp_sym_decrypt(bytea, text)
pgcrypto pgp_sym_decrypt_text pgp_sym_decrypt(bytea, text, text)
pgcrypto pgp_sym_encrypt_text pgp_sym_encrypt(text, text)
pgcrypto pgp_sym_encrypt_text pgp_sym_encrypt(text, text, text)
pgstattuple pg_relpages_v1_5 pg_relpages(relname text)
pgstattuple pg_relpagesbyid_v1_5 pg_relpages(relname regclass)
pgstattuple pgstatginindex_v1_5 pgstatginindex(relname regclass, OUT version integer, OUT pending_pages integer, OUT pending_tuples bigint)
pgstattuple pgstatindex_v1_5 pgstatindex(relname text, OUT version integer, OUT tree_level integer, OUT index_size bigint, OUT root_block_no bigint, OUT internal_pages bigint, OUT leaf_pages bigint, OUT empty_pages bigint, OUT deleted_pages bigint, OUT avg_leaf_density float8, OUT leaf_fragmentation float8)
pgstattuple pgstatindexbyid_v1_5 pgstatindex(relname regclass, OUT version integer, OUT tree_level integer, OUT index_size bigint, OUT root_block_no bigint, OUT internal_pages bigint, OUT leaf_pages bigint, OUT empty_pages bigint, OUT deleted_pages bigint, OUT avg_leaf_density float8, OUT leaf_fragmentation float8)
pgstattuple pgstattuple_approx_v1_5 pgstattuple_approx(reloid regclass, OUT table_len bigint, OUT scanned_percent float8, OUT approx_tuple_count bigint, OUT approx_tuple_len bigint, OUT approx_tuple_percent float8, OUT dead_tuple_count bigint, OUT dead_tuple_len bigint, OUT dead_tuple_percent float8, OUT approx_free_space bigint, OUT approx_free_percent float8)
pgstattuple pgstattuple_v1_5 pgstattuple(relname text, OUT table_len bigint, OUT tuple_count bigint, OUT tuple_len bigint, OUT tuple_percent float8, OUT dead_tuple_count bigint, OUT dead_tuple_len bigint, OUT dead_tuple_percent float8, OUT free_space bigint, OUT free_percent float8)
pgstattuple pgstattuplebyid_v1_5 pgstattuple(reloid regclass, OUT table_len bigint, OUT tuple_count bigint, OUT tuple_len bigint, OUT tuple_percent float8, OUT dead_tuple_count bigint, OUT dead_tuple_len bigint, OUT dead_tuple_percent float8, OUT free_space bigint, OUT free_percent float8)
postgres_fdw postgres_fdw_get_connections_1_2 postgres_fdw_get_connections(check_conn boolean DEFAULT false, OUT server_name text, OUT user_name text, OUT valid boolean, OUT used_in_xact boolean, OUT closed boolean, OUT remote_backend_pid int4)
tsm_system_rows tsm_system_rows_handler system_rows(internal)
unaccent unaccent_dict unaccent(regdictionary, text)
unaccent unaccent_dict unaccent(text)
"""
