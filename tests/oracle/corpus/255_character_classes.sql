-- Classes and cases beyond ASCII are the C library's, or ICU's under its collations.
select lower('İ'), upper('ᾳᾀᾷῳ'), initcap('ᾳİ किa a²b'), 'İ' ilike 'i', initcap(U&'x²y _a_b a\00adb aアb aकिb Ⅷb it''s 1,5a \0301a' collate "en-x-icu");
create table sampled as select chr(n) c from unnest('{9,28,36,43,48,95,97,133,160,161,173,178,189,215,233,304,305,383,453,837,962,963,8490,1635,2367,2381,8195,8199,8232,8364,8551,9398,12288,69632,120782,128512,917505,983040,888}'::int[]) n;
create table classes as select '[[:' || name || ':]]' p from unnest('{alnum,alpha,ascii,blank,cntrl,digit,graph,lower,print,punct,space,upper,word}'::text[]) name union all select unnest(array['\d', '\D', '\s', '\S', '\w', '\W', '[\Da]', '[^\S]', '[\s\d]', '\y', '\Y', '\m', '\M', '[[:<:]]', '[[:>:]]', 'i', 'S', '[a-z]', '[^a-z]', '[k]', 'σ', '[ς]', 'É', 'ǅ', '***=i']);
select p, array_agg(ascii(c) order by c) filter (where c ~ p), array_agg(ascii(c) order by c) filter (where c ~* p) from classes, sampled group by p order by p;
select p, array_agg(ascii(c) order by c) filter (where c collate "C" ~ p) from classes, sampled group by p order by p;
select p, array_agg(ascii(c) order by c) filter (where c collate "en-x-icu" ~ p), array_agg(ascii(c) order by c) filter (where c collate "en-x-icu" ~* p) from classes, sampled group by p order by p;
select '²' ~ '\w', '²' ~ '[[:punct:]]', regexp_replace('किताब ٣3', '\w+', '<\&>', 'g'), substring('٣3' collate "en-x-icu" from '\d'), substring('٣3' from '\d'), U&'\00a0' collate "en-x-icu" ~ '\s', 'aÉAé' ~* '^(aé)\1$', regexp_match('xAB', 'a|ab', 'i'), '"ı"'::jsonb @@ '$ like_regex "i" flag "i"';
drop table classes, sampled;
