"""Session variables: their definitions, their values, and the effects of setting them.

``variable_table`` defines the variables, and ``variable_values`` validates and prints values.
``settings.Settings`` holds one session's values. They are transactional: a rollback undoes SET, and
the end of the transaction undoes SET LOCAL.

Hot paths never look a variable up by name. ``SET statement_timeout = '1s'``, for example, runs that
variable's entry in ``settings.EFFECTS``, which stores 1000 in the attribute
``statement_timeout_ms``.

To add a variable ``nodedb.something``:

1. Add its row to ``variable_table.VARIABLES``, and read it with ``session.settings.get``. For a hot
   path, add a slot of ``Settings`` and an entry of ``settings.EFFECTS``. If it changes plans, it
   must also reach ``settings._renew_meaning``, or cached plans ignore it.
2. Add a feature to ``cluster.features``, and enter it in ``newer_variables.FEATURE_OF_VARIABLE``.
   Otherwise an older node refuses a forwarded session that has a default for the variable. Even
   so, statements that run at an older node ignore the variable.
3. Add it to ``EFFECTS`` or ``ELSEWHERE`` in ``tests/e2e/test_every_setting.py``, and run
   ``tools/make_reference.py``.
"""
