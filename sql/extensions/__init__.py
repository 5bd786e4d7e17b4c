"""Extensions: each module has a ``MODULE``, which ``sql.catalog.modules`` loads by its name."""
