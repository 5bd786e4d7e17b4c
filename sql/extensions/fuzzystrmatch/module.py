"""The functions of fuzzystrmatch.

Source: PostgreSQL docs, "fuzzystrmatch".
"""

from typing import Final

from sql.catalog.packaging.modules import Module
from sql.extensions.fuzzystrmatch.daitch_mokotoff import daitch_mokotoff
from sql.extensions.fuzzystrmatch.double_metaphone import double_metaphone
from sql.extensions.fuzzystrmatch.levenshtein import levenshtein, levenshtein_within
from sql.extensions.fuzzystrmatch.metaphone import metaphone
from sql.extensions.fuzzystrmatch.soundex import difference, soundex

MODULE: Final = Module("fuzzystrmatch")

MODULE.function(
    "levenshtein(text, text) RETURNS int", "levenshtein(text, text, int, int, int) RETURNS int"
)(levenshtein)
MODULE.function(
    "levenshtein_less_equal(text, text, int) RETURNS int",
    "levenshtein_less_equal(text, text, int, int, int, int) RETURNS int",
)(levenshtein_within)
MODULE.function("metaphone(text, int) RETURNS text")(metaphone)
MODULE.function("soundex(text) RETURNS text", "text_soundex(text) RETURNS text")(soundex)
MODULE.function("difference(text, text) RETURNS int")(difference)
MODULE.function("dmetaphone(text) RETURNS text")(lambda text: double_metaphone(text)[0])
MODULE.function("dmetaphone_alt(text) RETURNS text")(lambda text: double_metaphone(text)[1])
with MODULE.update("1.2", only_adds=True):
    MODULE.function("daitch_mokotoff(text) RETURNS text[]")(daitch_mokotoff)
