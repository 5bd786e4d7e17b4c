-- fuzzystrmatch: distances and phonetic codes.
-- @exact
create extension fuzzystrmatch;
select w, soundex(w), metaphone(w, 10), dmetaphone(w), dmetaphone_alt(w) from unnest(string_to_array('Ashcraft Tymczak Pfister knight wright whale Xavier Aegean thumb dumber watch school Schmidt Schneider Schwarz science judge Edgar laugh Hugh ghost Ghislane gnome signed Agnes tagliaro danger biaggi Roger Jose Bajador Raj cabrillo gallegos philosophy Rogier island sugar Holmsheim mansion Szabo nation Thomas Matthew Filipowicz Lewandowski Arnow breaux Zhao pizza Caesar Chianti Michael chemistry orchestra McHugh Czerny focaccia accident bacchus Bacher Muñoz 42nd', ' ') || array['', '--', 'San Jacinto', 'Van Gelder', 'Mac Gregor']) w;
select difference('Robert', 'Rupert'), difference('Robert', 'Lee'), difference('', 'a'), text_soundex('Lee'), metaphone('Maximilian', 2);
select metaphone('a', 0);
select metaphone('a', 256);
select metaphone(repeat('é', 128), 4);
select a, b, levenshtein(a, b), levenshtein(a, b, 2, 3, 4), levenshtein(a, b, 2, 2, 2), levenshtein_less_equal(a, b, 2), levenshtein_less_equal(a, b, 1, 2, 5, 6), levenshtein_less_equal(a, b, -1) from (values ('kitten', 'sitting'), ('', 'four'), ('four', ''), ('Straße', 'Strasse'), ('same', 'same'), (repeat('ab', 100), repeat('ba', 90))) v(a, b);
select levenshtein(repeat('a', 256), 'a');
select levenshtein(repeat('a', 300), '');
