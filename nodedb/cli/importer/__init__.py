"""``nodedb import``: from a dump or a live database of another system to a new database here.

A source (``postgresql``, ``mysql``, ``sqlite``, ``cockroach``) reads, and tells ``staging`` what to
define and to load. That works in a database under another name, which is renamed at the end or
dropped. ``findings`` has what could not be taken, and decides what stops the import. ADR 0091.
"""
