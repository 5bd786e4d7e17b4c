-- A path that compares times with and without a zone depends on the session, so no index may use it.
create table stamp (doc jsonb);
create index on stamp (json_exists(doc, '$.a ? (@.datetime("HH24:MI") < "12:00".datetime("HH24:MI"))'));
create index on stamp (json_exists(doc, '$.a ? (@.datetime("HH24:MI TZH") < "12:00 +01".datetime("HH24:MI tzh"))'));
create index on stamp (json_exists(doc, '$.a ? (@.datetime("HH24:MI TZH") < "12:00".datetime("HH24:MI"))'));
create index on stamp (json_exists(doc, '$.a ? (@.datetime("HH24:MI \"TZH\"") < "12:00".datetime("HH24:MI"))'));
create index on stamp (json_exists(doc, '$.a ? (@.datetime("HH24:MI OF") < "12:00".datetime("HH24:MI"))'));
