"""Functions that other catalogs refer to: PostgreSQL 15's own facts, written by ``tools/gen_function_table.py``.

One line each, as in the table of signatures; those that are in that table, by OID.
"""

from typing import Final

INTERNALS: Final = """\
1646 RI_FKey_cascade_del fvs-- 0 0 trigger - - -
1647 RI_FKey_cascade_upd fvs-- 0 0 trigger - - -
1644 RI_FKey_check_ins fvs-- 0 0 trigger - - -
1645 RI_FKey_check_upd fvs-- 0 0 trigger - - -
1654 RI_FKey_noaction_del fvs-- 0 0 trigger - - -
1655 RI_FKey_noaction_upd fvs-- 0 0 trigger - - -
1648 RI_FKey_restrict_del fvs-- 0 0 trigger - - -
1649 RI_FKey_restrict_upd fvs-- 0 0 trigger - - -
1652 RI_FKey_setdefault_del fvs-- 0 0 trigger - - -
1653 RI_FKey_setdefault_upd fvs-- 0 0 trigger - - -
1650 RI_FKey_setnull_del fvs-- 0 0 trigger - - -
1651 RI_FKey_setnull_upd fvs-- 0 0 trigger - - -
1037 aclcontains fis-- 0 0 bool _aclitem,aclitem - -
1035 aclinsert fis-- 0 0 _aclitem _aclitem,aclitem - -
1062 aclitemeq fis-- 0 0 bool aclitem,aclitem - -
1031 aclitemin fss-- 0 0 aclitem cstring - -
1032 aclitemout fss-- 0 0 cstring aclitem - -
1036 aclremove fis-- 0 0 _aclitem _aclitem,aclitem - -
2294 any_in fis-- 0 0 any cstring - -
2295 any_out fis-- 0 0 cstring any - -
2296 anyarray_in fis-- 0 0 anyarray cstring - -
2297 anyarray_out fss-- 0 0 cstring anyarray - -
2502 anyarray_recv fss-- 0 0 anyarray internal - -
5086 anycompatible_in fis-- 0 0 anycompatible cstring - -
5087 anycompatible_out fis-- 0 0 cstring anycompatible - -
5088 anycompatiblearray_in fis-- 0 0 anycompatiblearray cstring - -
5089 anycompatiblearray_out fss-- 0 0 cstring anycompatiblearray - -
5090 anycompatiblearray_recv fss-- 0 0 anycompatiblearray internal - -
4226 anycompatiblemultirange_in fss-- 0 0 anycompatiblemultirange cstring,oid,int4 - -
4227 anycompatiblemultirange_out fss-- 0 0 cstring anycompatiblemultirange - -
5092 anycompatiblenonarray_in fis-- 0 0 anycompatiblenonarray cstring - -
5093 anycompatiblenonarray_out fis-- 0 0 cstring anycompatiblenonarray - -
5094 anycompatiblerange_in fss-- 0 0 anycompatiblerange cstring,oid,int4 - -
5095 anycompatiblerange_out fss-- 0 0 cstring anycompatiblerange - -
2312 anyelement_in fis-- 0 0 anyelement cstring - -
2313 anyelement_out fis-- 0 0 cstring anyelement - -
3504 anyenum_in fis-- 0 0 anyenum cstring - -
3505 anyenum_out fss-- 0 0 cstring anyenum - -
4229 anymultirange_in fss-- 0 0 anymultirange cstring,oid,int4 - -
4230 anymultirange_out fss-- 0 0 cstring anymultirange - -
2777 anynonarray_in fis-- 0 0 anynonarray cstring - -
2778 anynonarray_out fis-- 0 0 cstring anynonarray - -
3832 anyrange_in fss-- 0 0 anyrange cstring,oid,int4 - -
3833 anyrange_out fss-- 0 0 cstring anyrange - -
140 areajoinsel fss-- 0 0 float8 internal,oid,internal,int2,internal - -
139 areasel fss-- 0 0 float8 internal,oid,internal,int4 - -
4052 array_agg_array_finalfn fi--- 0 0 anyarray internal,anyarray - -
4051 array_agg_array_transfn fi--- 0 0 internal internal,anyarray - -
2334 array_agg_finalfn fi--- 0 0 anyarray internal,anynonarray - -
2333 array_agg_transfn fi--- 0 0 internal internal,anynonarray - -
750 array_in fss-- 0 0 anyarray cstring,oid,int4 - -
751 array_out fss-- 0 0 cstring anyarray - -
2400 array_recv fss-- 0 0 anyarray internal,oid,int4 - -
6179 array_subscript_handler fis-- 0 0 internal internal - -
3816 array_typanalyze fss-- 0 0 bool internal - -
3818 arraycontjoinsel fss-- 0 0 float8 internal,oid,internal,int2,internal - -
3817 arraycontsel fss-- 0 0 float8 internal,oid,internal,int4 - -
1564 bit_in fis-- 0 0 bit cstring,oid,int4 - -
1565 bit_out fis-- 0 0 cstring bit - -
2456 bit_recv fis-- 0 0 bit internal,oid,int4 - -
2920 bittypmodout fis-- 0 0 cstring int4 - -
3496 bool_accum fi--- 0 0 internal internal,bool - -
3497 bool_accum_inv fi--- 0 0 internal internal,bool - -
3498 bool_alltrue fis-- 0 0 bool internal - -
3499 bool_anytrue fis-- 0 0 bool internal - -
1242 boolin fis-- 0 0 bool cstring - -
1243 boolout fis-- 0 0 cstring bool - -
2436 boolrecv fis-- 0 0 bool internal - -
123 box_in fis-- 0 0 box cstring - -
124 box_out fis-- 0 0 cstring box - -
2484 box_recv fis-- 0 0 box internal - -
3328 bpchar_sortsupport fis-- 0 0 void internal - -
1044 bpcharin fis-- 0 0 bpchar cstring,oid,int4 - -
1045 bpcharout fis-- 0 0 cstring bpchar - -
2430 bpcharrecv fss-- 0 0 bpchar internal,oid,int4 - -
2914 bpchartypmodout fis-- 0 0 cstring int4 - -
4592 brin_bloom_add_value fis-- 0 0 bool internal,internal,internal,internal - -
4593 brin_bloom_consistent fis-- 0 0 bool internal,internal,internal,int4 - -
4591 brin_bloom_opcinfo fis-- 0 0 internal internal - -
4595 brin_bloom_options fi--- 0 0 void internal - -
4596 brin_bloom_summary_in fis-- 0 0 pg_brin_bloom_summary cstring - -
4597 brin_bloom_summary_out fis-- 0 0 cstring pg_brin_bloom_summary - -
4598 brin_bloom_summary_recv fss-- 0 0 pg_brin_bloom_summary internal - -
4594 brin_bloom_union fis-- 0 0 bool internal,internal,internal - -
4106 brin_inclusion_add_value fis-- 0 0 bool internal,internal,internal,internal - -
4107 brin_inclusion_consistent fis-- 0 0 bool internal,internal,internal - -
4105 brin_inclusion_opcinfo fis-- 0 0 internal internal - -
4108 brin_inclusion_union fis-- 0 0 bool internal,internal,internal - -
3384 brin_minmax_add_value fis-- 0 0 bool internal,internal,internal,internal - -
3385 brin_minmax_consistent fis-- 0 0 bool internal,internal,internal - -
4617 brin_minmax_multi_add_value fis-- 0 0 bool internal,internal,internal,internal - -
4618 brin_minmax_multi_consistent fis-- 0 0 bool internal,internal,internal,int4 - -
4629 brin_minmax_multi_distance_date fis-- 0 0 float8 internal,internal - -
4624 brin_minmax_multi_distance_float4 fis-- 0 0 float8 internal,internal - -
4625 brin_minmax_multi_distance_float8 fis-- 0 0 float8 internal,internal - -
4636 brin_minmax_multi_distance_inet fis-- 0 0 float8 internal,internal - -
4621 brin_minmax_multi_distance_int2 fis-- 0 0 float8 internal,internal - -
4622 brin_minmax_multi_distance_int4 fis-- 0 0 float8 internal,internal - -
4623 brin_minmax_multi_distance_int8 fis-- 0 0 float8 internal,internal - -
4631 brin_minmax_multi_distance_interval fis-- 0 0 float8 internal,internal - -
4634 brin_minmax_multi_distance_macaddr fis-- 0 0 float8 internal,internal - -
4635 brin_minmax_multi_distance_macaddr8 fis-- 0 0 float8 internal,internal - -
4626 brin_minmax_multi_distance_numeric fis-- 0 0 float8 internal,internal - -
4633 brin_minmax_multi_distance_pg_lsn fis-- 0 0 float8 internal,internal - -
4627 brin_minmax_multi_distance_tid fis-- 0 0 float8 internal,internal - -
4630 brin_minmax_multi_distance_time fis-- 0 0 float8 internal,internal - -
4637 brin_minmax_multi_distance_timestamp fis-- 0 0 float8 internal,internal - -
4632 brin_minmax_multi_distance_timetz fis-- 0 0 float8 internal,internal - -
4628 brin_minmax_multi_distance_uuid fis-- 0 0 float8 internal,internal - -
4616 brin_minmax_multi_opcinfo fis-- 0 0 internal internal - -
4620 brin_minmax_multi_options fi--- 0 0 void internal - -
4638 brin_minmax_multi_summary_in fis-- 0 0 pg_brin_minmax_multi_summary cstring - -
4639 brin_minmax_multi_summary_out fis-- 0 0 cstring pg_brin_minmax_multi_summary - -
4640 brin_minmax_multi_summary_recv fss-- 0 0 pg_brin_minmax_multi_summary internal - -
4619 brin_minmax_multi_union fis-- 0 0 bool internal,internal,internal - -
3383 brin_minmax_opcinfo fis-- 0 0 internal internal - -
3386 brin_minmax_union fis-- 0 0 bool internal,internal,internal - -
335 brinhandler fvs-- 0 0 index_am_handler internal - -
3333 btbpchar_pattern_sortsupport fis-- 0 0 void internal - -
3132 btfloat4sortsupport fis-- 0 0 void internal - -
3133 btfloat8sortsupport fis-- 0 0 void internal - -
330 bthandler fvs-- 0 0 index_am_handler internal - -
3129 btint2sortsupport fis-- 0 0 void internal - -
3130 btint4sortsupport fis-- 0 0 void internal - -
3131 btint8sortsupport fis-- 0 0 void internal - -
3135 btnamesortsupport fis-- 0 0 void internal - -
3134 btoidsortsupport fis-- 0 0 void internal - -
3332 bttext_pattern_sortsupport fis-- 0 0 void internal - -
3255 bttextsortsupport fis-- 0 0 void internal - -
3331 bytea_sortsupport fis-- 0 0 void internal - -
3544 bytea_string_agg_finalfn fi--- 0 0 bytea internal - -
3543 bytea_string_agg_transfn fi--- 0 0 internal internal,bytea,bytea - -
1244 byteain fis-- 0 0 bytea cstring - -
31 byteaout fis-- 0 0 cstring bytea - -
2412 bytearecv fis-- 0 0 bytea internal - -
886 cash_in fss-- 0 0 money cstring - -
887 cash_out fss-- 0 0 cstring money - -
2492 cash_recv fis-- 0 0 money internal - -
1245 charin fis-- 0 0 char cstring - -
33 charout fis-- 0 0 cstring char - -
2434 charrecv fis-- 0 0 char internal - -
52 cidin fis-- 0 0 cid cstring - -
53 cidout fis-- 0 0 cstring cid - -
1267 cidr_in fis-- 0 0 cidr cstring - -
1427 cidr_out fis-- 0 0 cstring cidr - -
2498 cidr_recv fis-- 0 0 cidr internal - -
2442 cidrecv fis-- 0 0 cid internal - -
1450 circle_in fis-- 0 0 circle cstring - -
1451 circle_out fis-- 0 0 cstring circle - -
2490 circle_recv fis-- 0 0 circle internal - -
1303 contjoinsel fss-- 0 0 float8 internal,oid,internal,int2,internal - -
1302 contsel fss-- 0 0 float8 internal,oid,internal,int4 - -
2292 cstring_in fis-- 0 0 cstring cstring - -
2293 cstring_out fis-- 0 0 cstring cstring - -
2500 cstring_recv fss-- 0 0 cstring internal - -
2501 cstring_send fss-- 0 0 bytea cstring - -
3991 cume_dist_final fi--v 0 0 float8 internal,any - -
1084 date_in fss-- 0 0 date cstring - -
1085 date_out fss-- 0 0 cstring date - -
2468 date_recv fis-- 0 0 date internal - -
3136 date_sortsupport fis-- 0 0 void internal - -
3993 dense_rank_final fi--v 0 0 int8 internal,any - -
3731 dispell_init fis-- 0 0 internal internal - -
3732 dispell_lexize fis-- 0 0 internal internal,internal,internal,internal - -
2597 domain_in fs--- 0 0 any cstring,oid,int4 - -
2598 domain_recv fs--- 0 0 any internal,oid,int4 - -
3725 dsimple_init fis-- 0 0 internal internal - -
3726 dsimple_lexize fis-- 0 0 internal internal,internal,internal,internal - -
13148 dsnowball_init fvs-- 0 0 internal internal - -
13149 dsnowball_lexize fvs-- 0 0 internal internal,internal,internal,internal - -
3728 dsynonym_init fis-- 0 0 internal internal - -
3729 dsynonym_lexize fis-- 0 0 internal internal,internal,internal,internal - -
3506 enum_in fss-- 0 0 anyenum cstring,oid - -
3507 enum_out fss-- 0 0 cstring anyenum - -
3532 enum_recv fss-- 0 0 anyenum internal,oid - -
105 eqjoinsel fss-- 0 0 float8 internal,oid,internal,int2,internal - -
101 eqsel fss-- 0 0 float8 internal,oid,internal,int4 - -
3594 event_trigger_in fi--- 0 0 event_trigger cstring - -
3595 event_trigger_out fis-- 0 0 cstring event_trigger - -
3116 fdw_handler_in fi--- 0 0 fdw_handler cstring - -
3117 fdw_handler_out fis-- 0 0 cstring fdw_handler - -
200 float4in fis-- 0 0 float4 cstring - -
201 float4out fis-- 0 0 cstring float4 - -
2424 float4recv fis-- 0 0 float4 internal - -
214 float8in fis-- 0 0 float8 cstring - -
215 float8out fis-- 0 0 cstring float8 - -
2426 float8recv fis-- 0 0 float8 internal - -
2700 gin_cmp_prefix fis-- 0 0 int4 text,text,int2,internal - -
3484 gin_consistent_jsonb fis-- 0 0 bool internal,int2,jsonb,int4,internal,internal,internal,internal - -
3487 gin_consistent_jsonb_path fis-- 0 0 bool internal,int2,jsonb,int4,internal,internal,internal,internal - -
3482 gin_extract_jsonb fis-- 0 0 internal jsonb,internal,internal - -
3485 gin_extract_jsonb_path fis-- 0 0 internal jsonb,internal,internal - -
3483 gin_extract_jsonb_query fis-- 0 0 internal jsonb,internal,int2,internal,internal,internal,internal - -
3486 gin_extract_jsonb_query_path fis-- 0 0 internal jsonb,internal,int2,internal,internal,internal,internal - -
3657 gin_extract_tsquery fis-- 0 0 internal tsvector,internal,int2,internal,internal,internal,internal - -
3656 gin_extract_tsvector fis-- 0 0 internal tsvector,internal,internal - -
3488 gin_triconsistent_jsonb fis-- 0 0 char internal,int2,jsonb,int4,internal,internal,internal - -
3489 gin_triconsistent_jsonb_path fis-- 0 0 char internal,int2,jsonb,int4,internal,internal,internal - -
3658 gin_tsquery_consistent fis-- 0 0 bool internal,int2,tsvector,int4,internal,internal,internal,internal - -
3921 gin_tsquery_triconsistent fis-- 0 0 char internal,int2,tsvector,int4,internal,internal,internal - -
2744 ginarrayconsistent fis-- 0 0 bool internal,int2,anyarray,int4,internal,internal,internal,internal - -
2743 ginarrayextract fis-- 0 0 internal anyarray,internal,internal - -
3920 ginarraytriconsistent fis-- 0 0 char internal,int2,anyarray,int4,internal,internal,internal - -
333 ginhandler fvs-- 0 0 index_am_handler internal - -
2774 ginqueryarrayextract fis-- 0 0 internal anyarray,internal,int2,internal,internal,internal,internal - -
2578 gist_box_consistent fis-- 0 0 bool internal,box,int2,oid,internal - -
3998 gist_box_distance fis-- 0 0 float8 internal,box,int2,oid,internal - -
2581 gist_box_penalty fis-- 0 0 internal internal,internal,internal - -
2582 gist_box_picksplit fis-- 0 0 internal internal,internal - -
2584 gist_box_same fis-- 0 0 internal box,box,internal - -
2583 gist_box_union fis-- 0 0 box internal,internal - -
2592 gist_circle_compress fis-- 0 0 internal internal - -
2591 gist_circle_consistent fis-- 0 0 bool internal,circle,int2,oid,internal - -
3280 gist_circle_distance fis-- 0 0 float8 internal,circle,int2,oid,internal - -
1030 gist_point_compress fis-- 0 0 internal internal - -
2179 gist_point_consistent fis-- 0 0 bool internal,point,int2,oid,internal - -
3064 gist_point_distance fis-- 0 0 float8 internal,point,int2,oid,internal - -
3282 gist_point_fetch fis-- 0 0 internal internal - -
3435 gist_point_sortsupport fis-- 0 0 void internal - -
2586 gist_poly_compress fis-- 0 0 internal internal - -
2585 gist_poly_consistent fis-- 0 0 bool internal,polygon,int2,oid,internal - -
3288 gist_poly_distance fis-- 0 0 float8 internal,polygon,int2,oid,internal - -
332 gisthandler fvs-- 0 0 index_am_handler internal - -
3695 gtsquery_compress fis-- 0 0 internal internal - -
3701 gtsquery_consistent fis-- 0 0 bool internal,tsquery,int2,oid,internal - -
3700 gtsquery_penalty fis-- 0 0 internal internal,internal,internal - -
3697 gtsquery_picksplit fis-- 0 0 internal internal,internal - -
3699 gtsquery_same fis-- 0 0 internal int8,int8,internal - -
3698 gtsquery_union fis-- 0 0 int8 internal,internal - -
3648 gtsvector_compress fis-- 0 0 internal internal - -
3654 gtsvector_consistent fis-- 0 0 bool internal,tsvector,int2,oid,internal - -
3649 gtsvector_decompress fis-- 0 0 internal internal - -
3434 gtsvector_options fi--- 0 0 void internal - -
3653 gtsvector_penalty fis-- 0 0 internal internal,internal,internal - -
3650 gtsvector_picksplit fis-- 0 0 internal internal,internal - -
3652 gtsvector_same fis-- 0 0 internal gtsvector,gtsvector,internal - -
3651 gtsvector_union fis-- 0 0 gtsvector internal,internal - -
3646 gtsvectorin fis-- 0 0 gtsvector cstring - -
3647 gtsvectorout fis-- 0 0 cstring gtsvector - -
329 hash_aclitem fis-- 0 0 int4 aclitem - -
777 hash_aclitem_extended fis-- 0 0 int8 aclitem,int8 - -
331 hashhandler fvs-- 0 0 index_am_handler internal - -
456 hashvarlena fis-- 0 0 int4 internal - -
772 hashvarlenaextended fis-- 0 0 int8 internal,int8 - -
3 heap_tableam_handler fvs-- 0 0 table_am_handler internal - -
1816 iclikejoinsel fss-- 0 0 float8 internal,oid,internal,int2,internal - -
1814 iclikesel fss-- 0 0 float8 internal,oid,internal,int4 - -
1817 icnlikejoinsel fss-- 0 0 float8 internal,oid,internal,int2,internal - -
1815 icnlikesel fss-- 0 0 float8 internal,oid,internal,int4 - -
1826 icregexeqjoinsel fss-- 0 0 float8 internal,oid,internal,int2,internal - -
1820 icregexeqsel fss-- 0 0 float8 internal,oid,internal,int4 - -
1829 icregexnejoinsel fss-- 0 0 float8 internal,oid,internal,int2,internal - -
1823 icregexnesel fss-- 0 0 float8 internal,oid,internal,int4 - -
326 index_am_handler_in fi--- 0 0 index_am_handler cstring - -
327 index_am_handler_out fis-- 0 0 cstring index_am_handler - -
3555 inet_gist_compress fis-- 0 0 internal internal - -
3553 inet_gist_consistent fis-- 0 0 bool internal,inet,int2,oid,internal - -
3573 inet_gist_fetch fis-- 0 0 internal internal - -
3557 inet_gist_penalty fis-- 0 0 internal internal,internal,internal - -
3558 inet_gist_picksplit fis-- 0 0 internal internal,internal - -
3559 inet_gist_same fis-- 0 0 internal inet,inet,internal - -
3554 inet_gist_union fis-- 0 0 inet internal,internal - -
910 inet_in fis-- 0 0 inet cstring - -
911 inet_out fis-- 0 0 cstring inet - -
2496 inet_recv fis-- 0 0 inet internal - -
3796 inet_spg_choose fis-- 0 0 void internal,internal - -
3795 inet_spg_config fis-- 0 0 void internal,internal - -
3798 inet_spg_inner_consistent fis-- 0 0 void internal,internal - -
3799 inet_spg_leaf_consistent fis-- 0 0 bool internal,internal - -
3797 inet_spg_picksplit fis-- 0 0 void internal,internal - -
1834 int2_accum fi--- 0 0 internal internal,int2 - -
3567 int2_accum_inv fi--- 0 0 internal internal,int2 - -
38 int2in fis-- 0 0 int2 cstring - -
39 int2out fis-- 0 0 cstring int2 - -
2404 int2recv fis-- 0 0 int2 internal - -
40 int2vectorin fis-- 0 0 int2vector cstring - -
41 int2vectorout fis-- 0 0 cstring int2vector - -
2410 int2vectorrecv fis-- 0 0 int2vector internal - -
1835 int4_accum fi--- 0 0 internal internal,int4 - -
3568 int4_accum_inv fi--- 0 0 internal internal,int4 - -
42 int4in fis-- 0 0 int4 cstring - -
43 int4out fis-- 0 0 cstring int4 - -
2406 int4recv fis-- 0 0 int4 internal - -
1836 int8_accum fi--- 0 0 internal internal,int8 - -
3569 int8_accum_inv fi--- 0 0 internal internal,int8 - -
2746 int8_avg_accum fi--- 0 0 internal internal,int8 - -
3387 int8_avg_accum_inv fi--- 0 0 internal internal,int8 - -
2785 int8_avg_combine fi--- 0 0 internal internal,internal - -
2787 int8_avg_deserialize fis-- 0 0 internal bytea,internal - -
2786 int8_avg_serialize fis-- 0 0 bytea internal - -
460 int8in fis-- 0 0 int8 cstring - -
461 int8out fis-- 0 0 cstring int8 - -
2408 int8recv fis-- 0 0 int8 internal - -
2304 internal_in fi--- 0 0 internal cstring - -
2305 internal_out fis-- 0 0 cstring internal - -
1160 interval_in fss-- 0 0 interval cstring,oid,int4 - -
1161 interval_out fss-- 0 0 cstring interval - -
2478 interval_recv fis-- 0 0 interval internal,oid,int4 - -
2904 intervaltypmodout fis-- 0 0 cstring int4 - -
3174 json_agg_finalfn fi--- 0 0 json internal - -
3173 json_agg_transfn fs--- 0 0 internal internal,anyelement - -
321 json_in fis-- 0 0 json cstring - -
3196 json_object_agg_finalfn fi--- 0 0 json internal - -
3180 json_object_agg_transfn fs--- 0 0 internal internal,any,any - -
322 json_out fis-- 0 0 cstring json - -
323 json_recv fis-- 0 0 json internal - -
3266 jsonb_agg_finalfn fs--- 0 0 jsonb internal - -
3265 jsonb_agg_transfn fs--- 0 0 internal internal,anyelement - -
3806 jsonb_in fis-- 0 0 jsonb cstring - -
3269 jsonb_object_agg_finalfn fs--- 0 0 jsonb internal - -
3268 jsonb_object_agg_transfn fs--- 0 0 internal internal,any,any - -
3804 jsonb_out fis-- 0 0 cstring jsonb - -
3805 jsonb_recv fis-- 0 0 jsonb internal - -
6098 jsonb_subscript_handler fis-- 0 0 internal internal - -
4001 jsonpath_in fis-- 0 0 jsonpath cstring - -
4003 jsonpath_out fis-- 0 0 cstring jsonpath - -
4002 jsonpath_recv fis-- 0 0 jsonpath internal - -
2302 language_handler_in fi--- 0 0 language_handler cstring - -
2303 language_handler_out fis-- 0 0 cstring language_handler - -
1825 likejoinsel fss-- 0 0 float8 internal,oid,internal,int2,internal - -
1819 likesel fss-- 0 0 float8 internal,oid,internal,int4 - -
1490 line_in fis-- 0 0 line cstring - -
1491 line_out fis-- 0 0 cstring line - -
2488 line_recv fis-- 0 0 line internal - -
119 lseg_in fis-- 0 0 lseg cstring - -
120 lseg_out fis-- 0 0 cstring lseg - -
2480 lseg_recv fis-- 0 0 lseg internal - -
4110 macaddr8_in fis-- 0 0 macaddr8 cstring - -
4111 macaddr8_out fis-- 0 0 cstring macaddr8 - -
3446 macaddr8_recv fis-- 0 0 macaddr8 internal - -
436 macaddr_in fis-- 0 0 macaddr cstring - -
437 macaddr_out fis-- 0 0 cstring macaddr - -
2494 macaddr_recv fis-- 0 0 macaddr internal - -
3359 macaddr_sortsupport fis-- 0 0 void internal - -
5041 matchingjoinsel fss-- 0 0 float8 internal,oid,internal,int2,internal - -
5040 matchingsel fss-- 0 0 float8 internal,oid,internal,int4 - -
3985 mode_final fi--- 0 0 anyelement internal,anyelement - -
6226 multirange_agg_finalfn fi--- 0 0 anymultirange internal,anymultirange - -
6225 multirange_agg_transfn fi--- 0 0 internal internal,anymultirange - -
6156 multirange_gist_compress fis-- 0 0 internal internal - -
6154 multirange_gist_consistent fis-- 0 0 bool internal,anymultirange,int2,oid,internal - -
4231 multirange_in fss-- 0 0 anymultirange cstring,oid,int4 - -
4232 multirange_out fss-- 0 0 cstring anymultirange - -
4233 multirange_recv fss-- 0 0 anymultirange internal,oid,int4 - -
4242 multirange_typanalyze fss-- 0 0 bool internal - -
4243 multirangesel fss-- 0 0 float8 internal,oid,internal,int4 - -
34 namein fis-- 0 0 name cstring - -
35 nameout fis-- 0 0 cstring name - -
2422 namerecv fss-- 0 0 name internal - -
106 neqjoinsel fss-- 0 0 float8 internal,oid,internal,int2,internal - -
102 neqsel fss-- 0 0 float8 internal,oid,internal,int4 - -
5033 network_sortsupport fis-- 0 0 void internal - -
3561 networkjoinsel fss-- 0 0 float8 internal,oid,internal,int2,internal - -
3560 networksel fss-- 0 0 float8 internal,oid,internal,int4 - -
1828 nlikejoinsel fss-- 0 0 float8 internal,oid,internal,int2,internal - -
1822 nlikesel fss-- 0 0 float8 internal,oid,internal,int4 - -
1833 numeric_accum fi--- 0 0 internal internal,numeric - -
3548 numeric_accum_inv fi--- 0 0 internal internal,numeric - -
1837 numeric_avg fi--- 0 0 numeric internal - -
2858 numeric_avg_accum fi--- 0 0 internal internal,numeric - -
3337 numeric_avg_combine fi--- 0 0 internal internal,internal - -
2741 numeric_avg_deserialize fis-- 0 0 internal bytea,internal - -
2740 numeric_avg_serialize fis-- 0 0 bytea internal - -
3341 numeric_combine fi--- 0 0 internal internal,internal - -
3336 numeric_deserialize fis-- 0 0 internal bytea,internal - -
1701 numeric_in fis-- 0 0 numeric cstring,oid,int4 - -
1702 numeric_out fis-- 0 0 cstring numeric - -
3389 numeric_poly_avg fi--- 0 0 numeric internal - -
3338 numeric_poly_combine fi--- 0 0 internal internal,internal - -
3340 numeric_poly_deserialize fis-- 0 0 internal bytea,internal - -
3339 numeric_poly_serialize fis-- 0 0 bytea internal - -
3392 numeric_poly_stddev_pop fi--- 0 0 numeric internal - -
3393 numeric_poly_stddev_samp fi--- 0 0 numeric internal - -
3388 numeric_poly_sum fi--- 0 0 numeric internal - -
3390 numeric_poly_var_pop fi--- 0 0 numeric internal - -
3391 numeric_poly_var_samp fi--- 0 0 numeric internal - -
2460 numeric_recv fis-- 0 0 numeric internal,oid,int4 - -
3335 numeric_serialize fis-- 0 0 bytea internal - -
3283 numeric_sortsupport fis-- 0 0 void internal - -
2596 numeric_stddev_pop fi--- 0 0 numeric internal - -
1839 numeric_stddev_samp fi--- 0 0 numeric internal - -
3178 numeric_sum fi--- 0 0 numeric internal - -
2514 numeric_var_pop fi--- 0 0 numeric internal - -
1838 numeric_var_samp fi--- 0 0 numeric internal - -
2918 numerictypmodout fis-- 0 0 cstring int4 - -
1798 oidin fis-- 0 0 oid cstring - -
1799 oidout fis-- 0 0 cstring oid - -
2418 oidrecv fis-- 0 0 oid internal - -
54 oidvectorin fis-- 0 0 oidvector cstring - -
55 oidvectorout fis-- 0 0 cstring oidvector - -
2420 oidvectorrecv fis-- 0 0 oidvector internal - -
3970 ordered_set_transition fi--- 0 0 internal internal,any - -
3971 ordered_set_transition_multi fi--v 0 0 internal internal,any - -
121 path_in fis-- 0 0 path cstring - -
122 path_out fis-- 0 0 cstring path - -
2482 path_recv fis-- 0 0 path internal - -
3989 percent_rank_final fi--v 0 0 float8 internal,any - -
3975 percentile_cont_float8_final fi--- 0 0 float8 internal,float8 - -
3981 percentile_cont_float8_multi_final fi--- 0 0 _float8 internal,_float8 - -
3977 percentile_cont_interval_final fi--- 0 0 interval internal,float8 - -
3983 percentile_cont_interval_multi_final fi--- 0 0 _interval internal,_float8 - -
3973 percentile_disc_final fi--- 0 0 anyelement internal,float8,anyelement - -
3979 percentile_disc_multi_final fi--- 0 0 anyarray internal,_float8,anyelement - -
86 pg_ddl_command_in fis-- 0 0 pg_ddl_command cstring - -
87 pg_ddl_command_out fis-- 0 0 cstring pg_ddl_command - -
88 pg_ddl_command_recv fis-- 0 0 pg_ddl_command internal - -
3404 pg_dependencies_in fis-- 0 0 pg_dependencies cstring - -
3405 pg_dependencies_out fis-- 0 0 cstring pg_dependencies - -
3406 pg_dependencies_recv fss-- 0 0 pg_dependencies internal - -
3229 pg_lsn_in fis-- 0 0 pg_lsn cstring - -
3230 pg_lsn_out fis-- 0 0 cstring pg_lsn - -
3238 pg_lsn_recv fis-- 0 0 pg_lsn internal - -
5018 pg_mcv_list_in fis-- 0 0 pg_mcv_list cstring - -
5019 pg_mcv_list_out fis-- 0 0 cstring pg_mcv_list - -
5020 pg_mcv_list_recv fss-- 0 0 pg_mcv_list internal - -
3355 pg_ndistinct_in fis-- 0 0 pg_ndistinct cstring - -
3356 pg_ndistinct_out fis-- 0 0 cstring pg_ndistinct - -
3357 pg_ndistinct_recv fss-- 0 0 pg_ndistinct internal - -
195 pg_node_tree_in fis-- 0 0 pg_node_tree cstring - -
196 pg_node_tree_out fis-- 0 0 cstring pg_node_tree - -
197 pg_node_tree_recv fss-- 0 0 pg_node_tree internal - -
198 pg_node_tree_send fss-- 0 0 bytea pg_node_tree - -
5055 pg_snapshot_in fis-- 0 0 pg_snapshot cstring - -
5056 pg_snapshot_out fis-- 0 0 cstring pg_snapshot - -
5057 pg_snapshot_recv fis-- 0 0 pg_snapshot internal - -
13561 plpgsql_inline_handler fvs-- 0 0 void internal - -
117 point_in fis-- 0 0 point cstring - -
118 point_out fis-- 0 0 cstring point - -
2428 point_recv fis-- 0 0 point internal - -
347 poly_in fis-- 0 0 polygon cstring - -
348 poly_out fis-- 0 0 cstring polygon - -
2486 poly_recv fis-- 0 0 polygon internal - -
1301 positionjoinsel fss-- 0 0 float8 internal,oid,internal,int2,internal - -
1300 positionsel fss-- 0 0 float8 internal,oid,internal,int4 - -
3438 prefixjoinsel fss-- 0 0 float8 internal,oid,internal,int2,internal - -
3437 prefixsel fss-- 0 0 float8 internal,oid,internal,int4 - -
3719 prsd_end fis-- 0 0 void internal - -
3720 prsd_headline fis-- 0 0 internal internal,internal,tsquery - -
3721 prsd_lextype fis-- 0 0 internal internal - -
3718 prsd_nexttoken fis-- 0 0 internal internal,internal,internal - -
3717 prsd_start fis-- 0 0 internal internal,int4 - -
4300 range_agg_finalfn fi--- 0 0 anymultirange internal,anyrange - -
4299 range_agg_transfn fi--- 0 0 internal internal,anyrange - -
3875 range_gist_consistent fis-- 0 0 bool internal,anyrange,int2,oid,internal - -
3879 range_gist_penalty fis-- 0 0 internal internal,internal,internal - -
3880 range_gist_picksplit fis-- 0 0 internal internal,internal - -
3881 range_gist_same fis-- 0 0 internal anyrange,anyrange,internal - -
3876 range_gist_union fis-- 0 0 anyrange internal,internal - -
3834 range_in fss-- 0 0 anyrange cstring,oid,int4 - -
3835 range_out fss-- 0 0 cstring anyrange - -
3836 range_recv fss-- 0 0 anyrange internal,oid,int4 - -
3916 range_typanalyze fss-- 0 0 bool internal - -
3169 rangesel fss-- 0 0 float8 internal,oid,internal,int4 - -
3987 rank_final fi--v 0 0 int8 internal,any - -
6180 raw_array_subscript_handler fis-- 0 0 internal internal - -
2290 record_in fss-- 0 0 record cstring,oid,int4 - -
2291 record_out fss-- 0 0 cstring record - -
2402 record_recv fss-- 0 0 record internal,oid,int4 - -
2218 regclassin fss-- 0 0 regclass cstring - -
2219 regclassout fss-- 0 0 cstring regclass - -
2452 regclassrecv fis-- 0 0 regclass internal - -
4193 regcollationin fss-- 0 0 regcollation cstring - -
4194 regcollationout fss-- 0 0 cstring regcollation - -
4196 regcollationrecv fis-- 0 0 regcollation internal - -
3736 regconfigin fss-- 0 0 regconfig cstring - -
3737 regconfigout fss-- 0 0 cstring regconfig - -
3738 regconfigrecv fis-- 0 0 regconfig internal - -
3771 regdictionaryin fss-- 0 0 regdictionary cstring - -
3772 regdictionaryout fss-- 0 0 cstring regdictionary - -
3773 regdictionaryrecv fis-- 0 0 regdictionary internal - -
1824 regexeqjoinsel fss-- 0 0 float8 internal,oid,internal,int2,internal - -
1818 regexeqsel fss-- 0 0 float8 internal,oid,internal,int4 - -
1827 regexnejoinsel fss-- 0 0 float8 internal,oid,internal,int2,internal - -
1821 regexnesel fss-- 0 0 float8 internal,oid,internal,int4 - -
4084 regnamespacein fss-- 0 0 regnamespace cstring - -
4085 regnamespaceout fss-- 0 0 cstring regnamespace - -
4087 regnamespacerecv fis-- 0 0 regnamespace internal - -
2216 regoperatorin fss-- 0 0 regoperator cstring - -
2217 regoperatorout fss-- 0 0 cstring regoperator - -
2450 regoperatorrecv fis-- 0 0 regoperator internal - -
2214 regoperin fss-- 0 0 regoper cstring - -
2215 regoperout fss-- 0 0 cstring regoper - -
2448 regoperrecv fis-- 0 0 regoper internal - -
2212 regprocedurein fss-- 0 0 regprocedure cstring - -
2213 regprocedureout fss-- 0 0 cstring regprocedure - -
2446 regprocedurerecv fis-- 0 0 regprocedure internal - -
44 regprocin fss-- 0 0 regproc cstring - -
45 regprocout fss-- 0 0 cstring regproc - -
2444 regprocrecv fis-- 0 0 regproc internal - -
4098 regrolein fss-- 0 0 regrole cstring - -
4092 regroleout fss-- 0 0 cstring regrole - -
4094 regrolerecv fis-- 0 0 regrole internal - -
2220 regtypein fss-- 0 0 regtype cstring - -
2221 regtypeout fss-- 0 0 cstring regtype - -
2454 regtyperecv fis-- 0 0 regtype internal - -
398 scalargejoinsel fss-- 0 0 float8 internal,oid,internal,int2,internal - -
337 scalargesel fss-- 0 0 float8 internal,oid,internal,int4 - -
108 scalargtjoinsel fss-- 0 0 float8 internal,oid,internal,int2,internal - -
104 scalargtsel fss-- 0 0 float8 internal,oid,internal,int4 - -
386 scalarlejoinsel fss-- 0 0 float8 internal,oid,internal,int2,internal - -
336 scalarlesel fss-- 0 0 float8 internal,oid,internal,int4 - -
107 scalarltjoinsel fss-- 0 0 float8 internal,oid,internal,int2,internal - -
103 scalarltsel fss-- 0 0 float8 internal,oid,internal,int4 - -
5010 spg_bbox_quad_config fis-- 0 0 void internal,internal - -
5013 spg_box_quad_choose fis-- 0 0 void internal,internal - -
5012 spg_box_quad_config fis-- 0 0 void internal,internal - -
5015 spg_box_quad_inner_consistent fis-- 0 0 void internal,internal - -
5016 spg_box_quad_leaf_consistent fis-- 0 0 bool internal,internal - -
5014 spg_box_quad_picksplit fis-- 0 0 void internal,internal - -
4024 spg_kd_choose fis-- 0 0 void internal,internal - -
4023 spg_kd_config fis-- 0 0 void internal,internal - -
4026 spg_kd_inner_consistent fis-- 0 0 void internal,internal - -
4025 spg_kd_picksplit fis-- 0 0 void internal,internal - -
4019 spg_quad_choose fis-- 0 0 void internal,internal - -
4018 spg_quad_config fis-- 0 0 void internal,internal - -
4021 spg_quad_inner_consistent fis-- 0 0 void internal,internal - -
4022 spg_quad_leaf_consistent fis-- 0 0 bool internal,internal - -
4020 spg_quad_picksplit fis-- 0 0 void internal,internal - -
3470 spg_range_quad_choose fis-- 0 0 void internal,internal - -
3469 spg_range_quad_config fis-- 0 0 void internal,internal - -
3472 spg_range_quad_inner_consistent fis-- 0 0 void internal,internal - -
3473 spg_range_quad_leaf_consistent fis-- 0 0 bool internal,internal - -
3471 spg_range_quad_picksplit fis-- 0 0 void internal,internal - -
4028 spg_text_choose fis-- 0 0 void internal,internal - -
4027 spg_text_config fis-- 0 0 void internal,internal - -
4030 spg_text_inner_consistent fis-- 0 0 void internal,internal - -
4031 spg_text_leaf_consistent fis-- 0 0 bool internal,internal - -
4029 spg_text_picksplit fis-- 0 0 void internal,internal - -
334 spghandler fvs-- 0 0 index_am_handler internal - -
3536 string_agg_finalfn fi--- 0 0 text internal - -
3535 string_agg_transfn fi--- 0 0 internal internal,text,text - -
267 table_am_handler_in fi--- 0 0 table_am_handler cstring - -
268 table_am_handler_out fis-- 0 0 cstring table_am_handler - -
46 textin fis-- 0 0 text cstring - -
47 textout fis-- 0 0 cstring text - -
2414 textrecv fss-- 0 0 text internal - -
3740 thesaurus_init fis-- 0 0 internal internal - -
3741 thesaurus_lexize fis-- 0 0 internal internal,internal,internal,internal - -
48 tidin fis-- 0 0 tid cstring - -
49 tidout fis-- 0 0 cstring tid - -
2438 tidrecv fis-- 0 0 tid internal - -
1143 time_in fss-- 0 0 time cstring,oid,int4 - -
1144 time_out fis-- 0 0 cstring time - -
2470 time_recv fis-- 0 0 time internal,oid,int4 - -
1312 timestamp_in fss-- 0 0 timestamp cstring,oid,int4 - -
1313 timestamp_out fss-- 0 0 cstring timestamp - -
2474 timestamp_recv fis-- 0 0 timestamp internal,oid,int4 - -
3137 timestamp_sortsupport fis-- 0 0 void internal - -
2906 timestamptypmodout fis-- 0 0 cstring int4 - -
1150 timestamptz_in fss-- 0 0 timestamptz cstring,oid,int4 - -
1151 timestamptz_out fss-- 0 0 cstring timestamptz - -
2476 timestamptz_recv fis-- 0 0 timestamptz internal,oid,int4 - -
2908 timestamptztypmodout fis-- 0 0 cstring int4 - -
2910 timetypmodout fis-- 0 0 cstring int4 - -
1350 timetz_in fss-- 0 0 timetz cstring,oid,int4 - -
1351 timetz_out fis-- 0 0 cstring timetz - -
2472 timetz_recv fis-- 0 0 timetz internal,oid,int4 - -
2912 timetztypmodout fis-- 0 0 cstring int4 - -
2300 trigger_in fi--- 0 0 trigger cstring - -
2301 trigger_out fis-- 0 0 cstring trigger - -
3688 ts_typanalyze fss-- 0 0 bool internal - -
3311 tsm_handler_in fi--- 0 0 tsm_handler cstring - -
3312 tsm_handler_out fis-- 0 0 cstring tsm_handler - -
3687 tsmatchjoinsel fss-- 0 0 float8 internal,oid,internal,int2,internal - -
3686 tsmatchsel fss-- 0 0 float8 internal,oid,internal,int4 - -
3612 tsqueryin fis-- 0 0 tsquery cstring - -
3613 tsqueryout fis-- 0 0 cstring tsquery - -
3641 tsqueryrecv fis-- 0 0 tsquery internal - -
3752 tsvector_update_trigger fv--- 0 0 trigger - - -
3753 tsvector_update_trigger_column fv--- 0 0 trigger - - -
3610 tsvectorin fis-- 0 0 tsvector cstring - -
3611 tsvectorout fis-- 0 0 cstring tsvector - -
3639 tsvectorrecv fis-- 0 0 tsvector internal - -
2939 txid_snapshot_in fis-- 0 0 txid_snapshot cstring - -
2940 txid_snapshot_out fis-- 0 0 cstring txid_snapshot - -
2941 txid_snapshot_recv fis-- 0 0 txid_snapshot internal - -
1250 unique_key_recheck fvs-- 0 0 trigger - - -
109 unknownin fis-- 0 0 unknown cstring - -
110 unknownout fis-- 0 0 cstring unknown - -
2416 unknownrecv fis-- 0 0 unknown internal - -
2952 uuid_in fis-- 0 0 uuid cstring - -
2953 uuid_out fis-- 0 0 cstring uuid - -
2961 uuid_recv fis-- 0 0 uuid internal - -
3300 uuid_sortsupport fis-- 0 0 void internal - -
1579 varbit_in fis-- 0 0 varbit cstring,oid,int4 - -
1580 varbit_out fis-- 0 0 cstring varbit - -
2458 varbit_recv fis-- 0 0 varbit internal,oid,int4 - -
2921 varbittypmodout fis-- 0 0 cstring int4 - -
1046 varcharin fis-- 0 0 varchar cstring,oid,int4 - -
1047 varcharout fis-- 0 0 cstring varchar - -
2432 varcharrecv fss-- 0 0 varchar internal,oid,int4 - -
2916 varchartypmodout fis-- 0 0 cstring int4 - -
2298 void_in fis-- 0 0 void cstring - -
2299 void_out fis-- 0 0 cstring void - -
3120 void_recv fis-- 0 0 void internal - -
5070 xid8in fis-- 0 0 xid8 cstring - -
5081 xid8out fis-- 0 0 cstring xid8 - -
5082 xid8recv fis-- 0 0 xid8 internal - -
50 xidin fis-- 0 0 xid cstring - -
51 xidout fis-- 0 0 cstring xid - -
2440 xidrecv fis-- 0 0 xid internal - -
2893 xml_in fss-- 0 0 xml cstring - -
2894 xml_out fis-- 0 0 cstring xml - -
2898 xml_recv fss-- 0 0 xml internal - -
"""

REFERENCED_SIGNATURE_OIDS: Final = """\
56 57 60 61 62 63 64 65 66 67 68 69 70 72 73 74 77 78 79 84 90 115 116 125 126 127 128 129 130 131
132 133 134 135 136 137 138 141 144 145 146 147 148 149 150 151 152 153 154 155 156 157 158 159 160
161 162 163 164 165 166 167 168 169 170 171 172 173 176 177 178 179 180 181 182 183 184 185 186 187
188 189 190 191 192 193 202 203 204 205 206 207 208 209 211 212 213 216 217 218 219 220 221 222 223
224 225 227 230 231 232 235 236 237 238 239 240 241 242 243 244 245 246 247 248 249 250 251 252 253
276 277 278 279 280 281 282 283 284 285 286 287 288 289 290 291 292 293 294 295 296 297 298 299 300
301 302 303 304 305 306 307 308 309 310 311 312 313 314 316 317 318 319 324 328 339 340 341 342 343
344 345 346 350 351 354 355 356 357 358 359 360 361 362 363 364 365 366 367 368 369 370 371 372 373
377 378 379 380 381 382 383 390 391 392 393 396 399 400 401 404 406 407 408 409 421 422 425 432 441
442 443 444 445 446 447 448 449 450 451 452 453 454 455 457 458 459 462 463 464 465 466 467 468 469
470 471 472 474 475 476 477 478 479 480 481 482 483 515 516 619 626 652 653 655 656 657 658 659 668
669 677 678 679 680 681 702 704 714 716 717 725 727 728 729 730 740 741 742 743 744 754 768 769 770
771 776 778 779 780 781 782 785 830 831 832 833 834 835 836 837 838 839 840 841 842 846 847 848 850
851 852 853 854 855 856 857 858 859 860 862 863 864 865 866 867 888 889 890 891 892 893 894 895 896
897 898 899 919 920 921 922 923 924 925 926 927 928 929 930 942 943 944 945 946 948 949 959 960 961
972 973 978 980 982 983 984 985 986 987 988 989 990 991 994 995 996 997 998 999 1048 1049 1050 1051
1052 1053 1063 1064 1078 1079 1080 1086 1087 1088 1089 1090 1091 1092 1102 1103 1104 1105 1106 1107
1138 1139 1140 1141 1142 1145 1146 1147 1148 1149 1152 1153 1154 1155 1156 1157 1162 1163 1164 1165
1166 1167 1168 1169 1170 1174 1178 1188 1189 1190 1195 1196 1197 1198 1200 1219 1230 1236 1237 1238
1239 1240 1241 1246 1251 1252 1253 1254 1256 1258 1265 1272 1274 1275 1276 1277 1278 1279 1280 1281
1287 1288 1291 1292 1296 1297 1298 1314 1315 1316 1319 1326 1352 1353 1354 1355 1356 1357 1358 1370
1377 1378 1379 1380 1388 1400 1401 1416 1419 1422 1423 1424 1425 1426 1428 1429 1432 1435 1436 1437
1438 1439 1441 1442 1443 1444 1445 1446 1447 1448 1449 1452 1453 1454 1455 1456 1457 1458 1459 1460
1461 1462 1463 1464 1465 1466 1467 1471 1472 1474 1476 1477 1478 1479 1480 1482 1483 1484 1485 1486
1487 1488 1489 1492 1494 1495 1496 1497 1498 1499 1532 1534 1540 1541 1544 1581 1582 1592 1593 1594
1595 1596 1618 1624 1631 1632 1633 1634 1635 1636 1638 1639 1656 1657 1658 1659 1660 1661 1666 1667
1668 1669 1670 1671 1672 1673 1674 1675 1676 1677 1678 1679 1683 1684 1685 1687 1688 1690 1691 1692
1693 1696 1697 1703 1704 1715 1718 1719 1720 1721 1722 1723 1724 1725 1726 1727 1729 1739 1740 1742
1743 1744 1745 1746 1747 1748 1749 1750 1766 1767 1769 1771 1779 1781 1782 1783 1830 1831 1832 1840
1841 1843 1844 1848 1850 1851 1852 1853 1854 1855 1856 1857 1858 1859 1860 1861 1892 1893 1894 1895
1896 1897 1898 1899 1900 1901 1902 1903 1904 1905 1906 1907 1908 1909 1910 1911 1912 1913 1914 1915
1948 1949 1950 1951 1952 1953 1954 1961 1962 1963 1964 1965 1966 1967 1968 1969 2003 2004 2005 2006
2011 2019 2024 2027 2028 2029 2031 2032 2033 2035 2036 2039 2045 2046 2047 2052 2053 2054 2055 2056
2057 2071 2072 2075 2076 2160 2161 2163 2164 2166 2174 2175 2177 2178 2180 2188 2189 2190 2191 2192
2193 2194 2195 2233 2234 2246 2247 2248 2338 2339 2340 2341 2342 2343 2344 2351 2352 2353 2354 2355
2356 2357 2364 2365 2366 2367 2368 2369 2370 2377 2378 2379 2380 2381 2382 2383 2401 2403 2405 2407
2409 2411 2413 2415 2417 2419 2421 2423 2425 2427 2429 2431 2433 2435 2437 2439 2441 2443 2445 2447
2449 2451 2453 2455 2457 2459 2461 2469 2471 2473 2475 2477 2479 2481 2483 2485 2487 2489 2491 2493
2495 2497 2499 2503 2512 2513 2515 2516 2520 2521 2522 2523 2524 2525 2526 2527 2528 2529 2530 2531
2532 2533 2546 2547 2548 2549 2550 2557 2558 2562 2563 2564 2565 2566 2567 2568 2569 2580 2587 2588
2627 2628 2629 2630 2631 2632 2633 2747 2748 2749 2790 2791 2792 2793 2794 2795 2796 2804 2805 2806
2807 2808 2809 2810 2811 2812 2813 2814 2815 2816 2817 2896 2899 2900 2902 2903 2905 2907 2909 2911
2913 2915 2917 2919 2942 2954 2955 2956 2957 2958 2959 2960 2962 2963 2971 2981 2982 2983 2984 2985
2986 2987 3121 3144 3145 3146 3181 3182 3183 3184 3185 3186 3187 3214 3215 3216 3217 3231 3232 3233
3234 3235 3236 3237 3239 3251 3252 3275 3290 3292 3301 3302 3303 3304 3308 3309 3324 3325 3342 3343
3344 3345 3358 3399 3407 3409 3410 3411 3412 3413 3414 3416 3417 3418 3447 3449 3450 3451 3452 3453
3478 3480 3508 3509 3510 3511 3512 3513 3514 3515 3524 3525 3533 3546 3547 3549 3551 3556 3562 3563
3570 3571 3572 3616 3617 3618 3619 3620 3621 3622 3625 3634 3635 3638 3640 3662 3663 3664 3665 3666
3667 3668 3669 3670 3671 3691 3692 3696 3724 3739 3760 3761 3774 3803 3811 3812 3822 3823 3824 3837
3850 3855 3856 3857 3858 3859 3860 3861 3862 3863 3864 3865 3866 3867 3868 3869 3870 3871 3872 3873
3874 3902 3914 3915 3922 3923 3924 3925 3928 3929 3930 3940 3947 3948 3949 3950 3951 3953 4004 4010
4011 4038 4039 4040 4041 4042 4043 4044 4045 4046 4047 4048 4049 4050 4057 4063 4067 4071 4088 4091
4095 4113 4114 4115 4116 4117 4118 4119 4120 4121 4122 4123 4124 4126 4127 4128 4129 4130 4131 4132
4133 4134 4135 4136 4137 4138 4139 4140 4141 4187 4188 4197 4234 4244 4245 4246 4247 4248 4249 4250
4251 4252 4253 4254 4255 4256 4257 4258 4259 4260 4261 4262 4263 4264 4265 4266 4267 4268 4269 4270
4271 4272 4273 4274 4275 4276 4277 4278 4279 4281 4284 4287 4290 4293 4296 4388 4401 4541 4542 4599
4641 5003 5011 5021 5022 5023 5024 5034 5035 5036 5037 5050 5051 5058 5071 5083 5084 5085 5091 5096
5097 5098 6192 6193 13560 13562
"""
