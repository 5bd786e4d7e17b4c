"""Session variables: their definitions, their values, and the effects of setting them.

``variable_table`` defines the variables, and ``variable_values`` validates and prints values.
``settings.Settings`` holds one session's values. They are transactional: a rollback undoes SET, and
the end of the transaction undoes SET LOCAL.

Hot paths never look a variable up by name. ``SET statement_timeout = '1s'``, for example, runs that
variable's entry in ``settings.EFFECTS``, which stores 1000 in the attribute
``statement_timeout_ms``.
"""
