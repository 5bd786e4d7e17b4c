"""Respells a stored tree so that its text means the same when it is read again (ADR 0163).

The *reader* is a session that parses the text under the search path of the session that prints it.
``trees`` binds the stored tree and asks, for each look-up, whether the reader would find the same
object. A look-up for which it would not is *lost*. ``comparisons`` and ``joins`` turn syntax with a
lost operator into syntax that has a place for the operator's name, and ``names`` then adds schemas
and casts. A tree in which nothing is lost is printed as it is stored.
"""
