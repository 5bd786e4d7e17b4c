"""Full text search: from documents and queries to lexemes, and matching, ranks and headlines.

Limits and differences: Text search

* An index knows lexemes, but neither positions nor weights: phrases and weights are tested on the
  rows that it finds. So store the vector if you search for phrases or rank; with an index on
  ``to_tsvector(...)`` these parse each row again. A query that needs no lexeme, such as ``!fox``,
  reads the table.
* Files are UTF-8, in the directory that ``nodedb start --text-search-dir`` names. It must have the
  same files on every node; backups and dumps do not contain them. Each process reads a file when it
  first needs it, and again after any ``ALTER TEXT SEARCH DICTIONARY``. The languages' stop words
  and the rules ``unaccent`` are built in, and files of these names are not read. As in PostgreSQL,
  changing a configuration or a dictionary changes no stored vector or index: update the rows, or
  REINDEX.
* Stems are those of Snowball 2.2. Letters and their cases are those of Unicode 14.
* A lexeme: 2,046 bytes; ``to_tsvector`` skips longer words with a notice.
* A vector: 1 MB of lexemes and positions.
* Positions: up to 16,383, and 256 of one lexeme.
* A phrase's distance: 16,384.
* A word of an ``ispell`` dictionary: 256 characters, 1,023 lexemes.
* Built-in configurations and dictionaries cannot be altered (0A000) or dropped: make a copy with
  ``COPY =``.
* ``nodedb restore`` gives users' configurations and dictionaries new OIDs, also in stored values of
  ``regconfig`` and ``regdictionary``.
* Parsers and templates can be made of the built-in functions only, and a thesaurus cannot be
  another's subdictionary.
* A ``tsquery`` literal without lexemes sends no notice. The notice about a long word has no detail.
* A combining mark that begins a word is a blank, also where the C library counts it as a letter.
* ``ts_stat`` returns its rows in falling order of the words. GiST's ``siglen`` is accepted and has
  no effect.
"""
