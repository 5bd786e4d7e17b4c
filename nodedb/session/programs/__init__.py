"""Runs stored programs in a session: their calls, and the statements that they execute.

A program is an ordinary function that is called in the middle of an expression. When it has to
wait, it suspends the session's fiber. ``calling.SessionPrograms`` is the entry point, and
``compiling.ProgramCache`` keeps the compiled programs. ``call_stack.CallStack`` tracks the active
calls and their subtransactions, ``nested`` runs statements on top of it, and ``host.SessionHost``
offers both to the languages.
"""

# What it has called may be suspended if its caller may.
__suspension_class__ = "programs"
