"""Stored programs without I/O: what a language provides, and what it may ask of its session.

A ``language.Language`` checks a routine's body and compiles it to a synchronous callable. The
running program reaches its session only through a ``host.ProgramHost``, the counterpart of
PostgreSQL's SPI, which ``nodedb.session.programs`` implements. ``sql_language`` is the language
SQL; PL/pgSQL is in ``sql.plpgsql``.
"""
