"""Plans the restore of single tables into a database that is in use (docs/adr/0087).

``choice`` selects the objects to create, and ``naming`` finds free names for them. A table needs
other objects, such as an enum type: ``matching`` looks for a live one of the same name, and
``fitting`` decides whether that can stand in. ``links`` handles foreign keys and parents outside
the restored set, and ``descriptors`` builds the staging descriptors and the final ones.
"""
