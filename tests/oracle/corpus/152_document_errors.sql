-- Where errors of JSON and array literals say that the fault is.
-- @exact
SELECT '{"name": "a", "tags": ["x", "y",], "more": 1}'::jsonb;
SELECT E'{\n  "one": 1,\n  "two" 2\n}'::json;
SELECT E'[1,\r\n 2,\n'::json;
SELECT ('["' || repeat('é', 40) || '", nul, 1]')::jsonb;
SELECT n, ('["' || repeat('x', n) || '"}')::json FROM (VALUES (48)) t(n);
SELECT n, ('["' || repeat('x', n) || '"}')::json FROM (VALUES (49)) t(n);
SELECT E'"tab\there"'::json;
SELECT '["\q", 1]'::json;
SELECT '"\u12'::json;
SELECT '"\u12x4"'::jsonb;
SELECT '{"zero": "\u0000"}'::jsonb;
SELECT '"\ud800\n"'::jsonb;
SELECT '"\ud800'::jsonb;
SELECT '{"half": "\udc00 and more"}'::json ->> 'half';
DO $$ BEGIN PERFORM concat('[1 2]')::jsonb; END $$;
CREATE TABLE documents (id int, body jsonb);
COPY documents FROM STDIN;
1	{"fine": true}
2	{"fine": no}
\.
SELECT '{"a" \b}'::text[];
SELECT '{{a} \b}'::text[];
SELECT ARRAY[7, 8]::oidvector, ARRAY[7]::int2vector, ''::oidvector;
SELECT ARRAY[]::int2vector;
SELECT ARRAY[7, NULL]::oidvector;
SELECT ARRAY[[7], [8]]::int2vector;
