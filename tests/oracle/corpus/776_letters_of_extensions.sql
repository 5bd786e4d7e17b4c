-- Trigrams and labels have the C library's letters, among them some combining marks.
CREATE EXTENSION pg_trgm;
CREATE EXTENSION ltree;
SELECT show_trgm(U&'\0627\0653\0645\0646'), show_trgm(U&'\0712\0730\0712'), show_trgm(U&'a\0F3Eb');
SELECT count(*), md5(string_agg(i::text, ',' ORDER BY i)) FROM generate_series(128, 8000) i WHERE (chr(i) !~ '[[:alnum:]]') <> (show_trgm(chr(i)) = '{}');
SELECT similarity(U&'\0627\0653\0645\0646', U&'\0627\0645\0646');
SELECT nlevel(U&'\0627\0653\0645\0646.b'::ltree);
